import {
  type AgentMethod,
  AgentMethods,
  type ContainerMethod,
  ContainerMethods,
  type ContainerState,
  DrvsError,
  describeCall,
  HEARTBEAT_MS,
  hasTag,
  isUnknownMethod,
  msg,
  type RpcCallOptions,
  RpcPeer,
  type RpcReply,
  UNKNOWN_METHOD,
} from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import type { z } from 'zod';
import { currentRequestId } from '../../platform/access/request-id.js';

export type AgentParams<M extends AgentMethod> = z.input<(typeof AgentMethods)[M]['params']>;
export type AgentResult<M extends AgentMethod> = z.infer<(typeof AgentMethods)[M]['result']>;
export type ContainerParams<M extends ContainerMethod> = z.input<(typeof ContainerMethods)[M]['params']>;
export type ContainerResult<M extends ContainerMethod> = z.infer<(typeof ContainerMethods)[M]['result']>;

export interface Reply<R> {
  result: R;
  body: Uint8Array;
}

/**
 * An agent checks its containers every heartbeat and reports what it saw at the one before: for so long its report
 * may be older than what a container itself has reported.
 */
const REPORT_LAG_MS = 2 * HEARTBEAT_MS + 1_000;

/** Calls to an agent. Its responses are parsed: an agent is another process, of another version perhaps. */
export class AgentCalls {
  constructor(
    readonly nodeId: string,
    readonly nodeName: string,
    readonly send: (method: AgentMethod, params: unknown, options: RpcCallOptions) => Promise<RpcReply>,
  ) {}

  async call<M extends AgentMethod>(
    method: M,
    params: AgentParams<M>,
    options: RpcCallOptions = {},
  ): Promise<Reply<AgentResult<M>>> {
    const traced = { ...options, requestId: currentRequestId() };
    const { result, body } = await this.send(method, params, traced).catch((error: unknown) => {
      throw explainUnknownCall(error, method, this.nodeName);
    });
    return {
      result: parsed(AgentMethods[method].result, result, method, this.nodeName) as AgentResult<M>,
      body,
    };
  }

  async callContainer<M extends ContainerMethod>(
    drvmId: string,
    method: M,
    params: ContainerParams<M>,
    options: RpcCallOptions = {},
  ): Promise<Reply<ContainerResult<M>>> {
    const { result, body } = await this.call('container.call', { drvmId, method, params }, options);
    const shape = ContainerMethods[method].result;
    return { result: parsed(shape, result, method, this.nodeName) as ContainerResult<M>, body };
  }
}

const log = new Logger('AgentCalls');

/** One agent that is connected to this process. */
export class AgentLink extends AgentCalls {
  readonly #seenRunning = new Map<string, number>();

  constructor(
    nodeId: string,
    nodeName: string,
    readonly peer: RpcPeer,
    /** Throws when the container of this DRVM must not be changed. */
    guard?: (drvmId: string) => Promise<void>,
  ) {
    super(nodeId, nodeName, async (method, params, options) => {
      if (hasTag(method, 'changesContainer')) await guard?.((params as { drvmId: string }).drvmId);
      const { requestId } = options;
      const { level, ...call } = describeCall(method, params, requestId);
      log[level === 'info' ? 'log' : level]({ msg: 'calling the agent', requestId, node: nodeName, ...call });
      return peer.call(method, params, options);
    });
  }

  /** A container has said itself that it runs. */
  sawRunning(drvmId: string): void {
    this.#seenRunning.set(drvmId, Date.now());
  }

  /** Whether the container itself reported that more recently than a heartbeat could. */
  ranLately(drvmId: string): boolean {
    const seenAt = this.#seenRunning.get(drvmId);
    if (seenAt === undefined) return false;
    if (Date.now() - seenAt <= REPORT_LAG_MS) return true;
    this.#seenRunning.delete(drvmId);
    return false;
  }

  /** Reports, updated with the containers' later responses. */
  upToDate(reports: readonly ContainerState[]): ContainerState[] {
    return reports.map((report) =>
      (report.state === 'starting' || report.state === 'degraded') && this.ranLately(report.drvmId)
        ? { ...report, state: 'running' }
        : report,
    );
  }
}

/** An agent or container of the previous release rejects what it does not know in words that say nothing to a user. */
function explainUnknownCall(error: unknown, method: AgentMethod, node: string): unknown {
  if (!(error instanceof DrvsError)) return error;
  const { code, field } = error;
  const isUnknown = isUnknownMethod(error);
  // An agent checks the name of a container's method as a parameter.
  const isUnknownToAgent =
    method === 'container.call' ? code === 'InvalidInput' && field === 'method' : isUnknown;
  if (isUnknownToAgent) {
    // Callers that can do without a call of the agent itself recognize NotFound.
    return new DrvsError(
      code === 'NotFound' ? code : 'StateConflict',
      msg`the agent of ${node} is too old for this`,
      {
        hint: 'Finish the upgrade: drvs upgrade',
        details: UNKNOWN_METHOD,
        cause: error,
      },
    );
  }
  if (!isUnknown) return error;
  return new DrvsError('StateConflict', 'the DRVM still runs an older version of DRVS', {
    hint: 'Stop and start the DRVM, then try again.',
    details: UNKNOWN_METHOD,
    cause: error,
  });
}

function parsed(shape: z.ZodType, value: unknown, method: string, node: string): unknown {
  const outcome = shape.safeParse(value);
  if (outcome.success) return outcome.data;
  throw new DrvsError('Internal', `The agent of ${node} returned an unrecognized response to ${method}`, {
    hint: 'The agent and the API should run the same version.',
    details: { issues: outcome.error.issues.slice(0, 5) },
  });
}
