import { type AgentJob, AgentJobs, DrvsError, msg } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Database } from '../../platform/database/database.js';
import { readGuestStopMs } from '../model/vm-spec.js';
import { CopyVerdicts } from '../quarantine/copy-verdicts.js';

/** Longer than an agent needs when all is well; the operation's own deadline is the one that the user sees. */
const TIMEOUT_MS: Readonly<Record<Exclude<AgentJob, 'process.migrate'>, number>> = {
  'drvm.prepare': 30_000,
  'drvm.start': 110_000,
  'drvm.update': 30_000,
  'drvm.stop': 50_000,
  /** Beyond the time for saving, which the job names. */
  'drvm.suspend': 40_000,
  'drvm.delete': 80_000,
  'node.shutdown': 25_000,
  'node.witness': 7_000,
};

/** Jobs that change the container of a DRVM. */
type DrvmJob = Exclude<AgentJob, 'process.migrate' | 'node.shutdown' | 'node.witness'>;

/** Does the jobs of the nodes whose channel this process holds. */
@Injectable()
export class AgentJobProcessor {
  readonly #turns = new KeyedQueue();

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly verdicts: CopyVerdicts,
  ) {}

  async perform(nodeId: string, name: AgentJob, data: unknown, signal: AbortSignal): Promise<unknown> {
    // A release up to 0.4 left this job in the queue. Its operation resumes through the Mover.
    if (name === 'process.migrate') return null;
    if (name === 'node.shutdown' || name === 'node.witness') return this.#call(nodeId, name, data, signal);
    // One after another, as they were asked for: one that was given up is ended here, and what undoes it goes after it.
    return this.#turns.run(`${nodeId}/${drvmOf(name, data)}`, () => this.#call(nodeId, name, data, signal));
  }

  async #call(
    nodeId: string,
    name: keyof typeof TIMEOUT_MS,
    data: unknown,
    signal: AbortSignal,
  ): Promise<unknown> {
    signal.throwIfAborted();
    const link = this.links.require(nodeId);
    const options = { timeoutMs: TIMEOUT_MS[name], signal };
    // A probe changes nothing, so it may also come late.
    if (name === 'node.witness') return (await link.call(name, AgentJobs[name].parse(data), options)).result;
    await this.#requireUnderWay(AgentJobs[name].parse(data).operationId);
    switch (name) {
      case 'node.shutdown':
        return (await link.call(name, {}, options)).result;
      case 'drvm.prepare': {
        const { drvmId, index } = AgentJobs[name].parse(data);
        return (await link.call(name, { drvmId, index }, options)).result;
      }
      case 'drvm.start': {
        const { spec } = AgentJobs[name].parse(data);
        // It may build an image, within the deadline of its step.
        const timeoutMs = spec.vm ? Number.POSITIVE_INFINITY : options.timeoutMs;
        return (await link.call(name, spec, { signal, timeoutMs })).result;
      }
      case 'drvm.update':
        return (await link.call(name, AgentJobs[name].parse(data).spec, options)).result;
      case 'drvm.stop': {
        const { drvmId, graceMs } = AgentJobs[name].parse(data);
        const timeoutMs = options.timeoutMs + (await readGuestStopMs(this.database.unrestricted, drvmId));
        return (await link.call(name, { drvmId, graceMs }, { signal, timeoutMs })).result;
      }
      case 'drvm.suspend': {
        const { drvmId, timeoutMs } = AgentJobs[name].parse(data);
        const withTimeout = { signal, timeoutMs: timeoutMs + TIMEOUT_MS[name] };
        return (await link.call(name, { drvmId, timeoutMs }, withTimeout)).result;
      }
      case 'drvm.delete': {
        const { drvmId } = AgentJobs[name].parse(data);
        if (!(await this.verdicts.mayErase(link, drvmId))) return {};
        return (await link.call(name, { drvmId }, options)).result;
      }
    }
  }

  /** A job may come late, from a queue that nobody served for a while. */
  async #requireUnderWay(operationId: string): Promise<void> {
    const operation = await this.database.unrestricted.operation.findUnique({
      where: { id: operationId },
      select: { state: true },
    });
    if (operation?.state === 'running') return;
    // What an operation has left half done is rolled back even after its end.
    const change = await this.database.unrestricted.sliceChange.findFirst({
      where: { operationId, endedAt: null },
      select: { id: true },
    });
    if (change) return;
    throw new DrvsError(
      'StateConflict',
      msg`operation ${operationId} is not in progress: its job arrived too late`,
    );
  }
}

function drvmOf(name: DrvmJob, data: unknown): string {
  return name === 'drvm.start' || name === 'drvm.update'
    ? AgentJobs[name].parse(data).spec.drvmId
    : AgentJobs[name].parse(data).drvmId;
}
