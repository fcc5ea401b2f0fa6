import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, msg } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { BackupWork } from '../../drvms/lifecycle/backup-work.js';
import type { LifecycleExecutor } from '../../drvms/lifecycle/lifecycle-executor.js';
import { type DrvmRow, WITH_SLICES } from '../../drvms/model/drvm-view.js';
import { primarySliceOf } from '../../drvms/model/primary-slice.js';
import { drvmRepository, type RestoreColumns } from '../../drvms/repositories/drvm.repository.js';
import { limitedUseRepository } from '../../drvms/repositories/limited-use.repository.js';
import { operationRepository } from '../../operations/operation.repository.js';
import type { OperationContext } from '../../operations/step-executor.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import type { Database } from '../../platform/database/database.js';
import type { OnProgress } from '../repository/stored-backup.js';
import type { Primary } from './drvm-archive.js';

const PROGRESS_EVERY_MS = 500;
const CHANGE_POLL_MS = 250;
/** After this long, the files matter more than the exact size. */
const CHANGE_WAIT_MS = 120_000;
/** Long enough for a failover, or for agents to reconnect to a restarted API. */
const RETRY_DELAYS_MS = [1_000, 3_000, 8_000, 18_000];

/** What one step of a backup or a restore can do with its operation and its DRVM. */
export class BackupStep {
  readonly work: BackupWork;

  constructor(
    readonly context: OperationContext,
    readonly signal: AbortSignal,
    private readonly lifecycle: LifecycleExecutor,
    private readonly database: Database,
    private readonly links: AgentLinks,
  ) {
    this.work = BackupWork.parse(context.params);
  }

  get backupId(): string {
    return this.work.backup ?? this.context.operationId;
  }

  async drvm(): Promise<DrvmRow> {
    const { drvmId: id } = this.context;
    const drvm =
      id && (await this.database.unrestricted.drvm.findUnique({ where: { id }, include: WITH_SLICES }));
    if (drvm) return drvm;
    throw new DrvsError('NotFound', 'the DRVM has been deleted');
  }

  /** The DRVM between changes of its slices, during which it holds both the old and the new resources. */
  async settledDrvm(): Promise<DrvmRow> {
    const where = { drvmId: this.context.drvmId, endedAt: null };
    for (let waitedMs = 0; waitedMs < CHANGE_WAIT_MS; waitedMs += CHANGE_POLL_MS) {
      if ((await this.database.unrestricted.sliceChange.count({ where })) === 0) return this.drvm();
      await delay(CHANGE_POLL_MS, undefined, { signal: this.signal });
    }
    this.context.log('its slices are still changing, so the backup may record too large a size');
    return this.drvm();
  }

  async updateDrvm(data: RestoreColumns): Promise<void> {
    await drvmRepository.setRestore(this.database.unrestricted, this.context.drvmId, data);
  }

  async inheritLimitedUses(sourceId: string): Promise<void> {
    await limitedUseRepository.copy(this.database.unrestricted, sourceId, this.context.drvmId!);
  }

  async wasRestoredSince(since: Date): Promise<boolean> {
    const where = {
      drvmId: this.context.drvmId,
      kind: 'drvm.restore',
      OR: [{ endedAt: null }, { endedAt: { gte: since } }],
    };
    return (await this.database.unrestricted.operation.count({ where })) > 0;
  }

  agentOf({ id, name }: { id: string; name: string }): Promise<AgentCalls> {
    return this.links.reach(id, name);
  }

  /** @throws DrvsError NodeUnreachable */
  async reachAll(): Promise<void> {
    for (const { nodeId, nodeName } of this.context.slices) await this.links.reach(nodeId, nodeName);
  }

  async primary(): Promise<Primary> {
    const drvm = await this.drvm();
    const { node } = primarySliceOf(drvm);
    const agent = await this.agentOf(node);
    const direct = capabilitiesOf(drvm.dvos).logins
      ? await this.links.direct(agent, { drvmId: drvm.id })
      : agent;
    return { agent: direct, drvmId: drvm.id, signal: this.signal };
  }

  /** The agent of the primary's node, with its own direct link. */
  async imageAgent(): Promise<AgentCalls> {
    return this.links.direct(await this.agentOf(primarySliceOf(await this.drvm()).node));
  }

  /** Maps this step's progress to a range of the operation's. */
  progress(from: number, to: number): OnProgress {
    let writtenAt = Number.NEGATIVE_INFINITY;
    return async (fraction) => {
      if (performance.now() - writtenAt < PROGRESS_EVERY_MS) return;
      writtenAt = performance.now();
      const progress = from + (to - from) * Math.min(fraction, 0.99);
      await operationRepository.raiseProgress(this.database.unrestricted, this.context.operationId, progress);
    };
  }

  /** The progress of writing a backup, which its verification may follow. */
  storeProgress(): OnProgress {
    if (this.context.kind === 'drvm.restore') return this.progress(1 / 3, 0.45);
    return this.progress(0, this.work.verify ? 0.5 : 1);
  }

  /** Gives up on a node after half a minute. Only a locked repository is left to the runner, which waits much longer. */
  async retrying<T>(attempt: () => Promise<T>): Promise<T> {
    for (const delays = [...RETRY_DELAYS_MS]; ;) {
      try {
        return await attempt();
      } catch (thrown) {
        const {
          code,
          details,
          texts: { message, hint },
        } = DrvsError.from(thrown);
        // The read that met the damage has started its repair from a replica.
        const isRepairable = code === 'StorageDamaged' && (await this.drvm()).replicas > 1;
        if (!(TRANSIENT_ERRORS.has(code) || isRepairable) || details?.isLocked) throw thrown;
        if (delays.length === 0) throw new DrvsError('BackupFailed', message, { hint, cause: thrown });
        this.context.log(msg`${message}; trying again`);
        await delay(delays.shift(), undefined, { signal: this.signal });
      }
    }
  }

  /** Starts the containers. With `storageOnly` the DRVM keeps its state, so that users cannot run programs in it. */
  async start(params: { storageOnly?: boolean; reset?: object } = {}): Promise<void> {
    await this.reachAll();
    const mayBuildImage = capabilitiesOf((await this.drvm()).dvos).guests;
    await this.#walk('drvm.create', { ...params, mayBuildImage });
  }

  stop(): Promise<void> {
    return this.#walk('drvm.stop', {});
  }

  async #walk(kind: 'drvm.create' | 'drvm.stop', params: Record<string, unknown>): Promise<void> {
    const { settle } = await this.lifecycle.walk(kind, { ...this.context, params }, this.signal);
    if (settle) await this.database.system(settle);
  }
}
