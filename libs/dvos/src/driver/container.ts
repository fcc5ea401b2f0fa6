import {
  type ContainerEvent,
  type ContainerMethod,
  type ContainerMethods,
  type ContainerSpec,
  capabilitiesOf,
  DrvsError,
  hasTag,
  type RpcCallOptions,
  type RpcContext,
  type RpcReply,
} from '@drvs/contracts';
import type { Transport } from '@drvs/drvmm-core';
import type { z } from 'zod';
import { type DrvmMethod, type Params, parseParameters, type Reply } from './methods.js';

const MIB = 1_048_576;

export type Instrument = (sha256: string, module: Uint8Array) => Promise<Uint8Array>;

/**
 * Calls the node's agent. It waits for an agent that is restarting, and repeats a call that the restart interrupted, unless
 * `options.onChunk` is set: then it fails with NodeUnreachable. There is no time limit unless `options` sets one.
 */
export type CallAgent = (method: string, params: unknown, options?: RpcCallOptions) => Promise<RpcReply>;

export interface ContainerOptions {
  readonly spec: ContainerSpec;
  /** Of this OS process; another one means that the state of the former is gone. */
  readonly incarnation: string;
  readonly dataFolder: string;
  /** Not started yet: the container sets its events, starts and closes it. */
  readonly transport: Transport;
  readonly instrument: Instrument;
  /** For kinds that need the agent's privileges. */
  readonly agent?: CallAgent;
  readonly emit: (event: ContainerEvent) => void;
  /** Names or addresses of the cluster's services, which programs do not reach as hosts of the Internet. */
  readonly forbiddenHosts?: readonly string[];
  /** Ends this OS process, for another to begin with what it left. Default: an error that nobody catches. */
  readonly restart?: (reason: string) => void;
}

export type ContainerStatus = z.infer<(typeof ContainerMethods)['container.status']['result']>;

/** The running half of a driver: one DRVM's share of one node, inside the process that the agent has launched. */
export interface DvosContainer {
  /** @throws DrvsError when the data folder is damaged, Error when the port is taken. */
  start(): Promise<void>;
  status(): ContainerStatus;
  /** Applies a newer spec and ignores an older one. @throws DrvsError, and then nothing was changed */
  update(spec: ContainerSpec): Promise<void>;
  /** Ends the guests (SIGTERM, after `graceMs` SIGKILL), makes all durable, closes the links. @param isAlone the DRVM's other nodes stay */
  stop(graceMs: number, isAlone?: boolean): Promise<void>;
  /** Runs one of the DrvmMethods on the primary, which may be another container. */
  request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>>;
  /** `callContainer` on this container. */
  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown>;
}

const openRequests = new WeakMap<DvosContainer, number>();

function countRequests(container: DvosContainer, change: number): void {
  openRequests.set(container, (openRequests.get(container) ?? 0) + change);
}

/** Validates a call as it comes over the wire, and passes it to the typed method. */
export async function callContainer(
  container: DvosContainer,
  method: ContainerMethod,
  params: unknown,
  context: RpcContext,
): Promise<unknown> {
  switch (method) {
    case 'container.status':
      parseParameters(method, params);
      return { ...container.status(), openRequests: openRequests.get(container) || undefined };
    case 'container.update':
      await container.update(parseParameters(method, params));
      return {};
    case 'container.connect':
      throw new DrvsError('NotFound', 'only the process of a container opens direct links');
    case 'container.stop': {
      const { graceMs, isAlone } = parseParameters(method, params);
      await container.stop(graceMs, isAlone);
      return {};
    }
    default: {
      const response = container.request(method, parseParameters(method, params), context);
      if (hasTag(method, 'waits')) return response;
      countRequests(container, 1);
      return response.finally(() => countRequests(container, -1));
    }
  }
}

/** Of a container's memory, what its guests may have. */
export function guestMemoryBytes({ limits, dvos }: ContainerSpec): number {
  return Math.max(0, limits.memoryMiB - capabilitiesOf(dvos).memoryOverheadMiB) * MIB;
}
