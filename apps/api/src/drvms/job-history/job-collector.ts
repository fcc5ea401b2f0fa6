import { type ContainerState, DrvsError, type PartitionLoad } from '@drvs/contracts';
import { Deadline, forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Heartbeats } from '../../cluster/agents/heartbeats.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { jobHistoryRepository } from './job-history.repository.js';

const COLLECT_EVERY_MS = 3_000;
const DRVMS_AT_ONCE = 4;
const CALL_TIMEOUT_MS = 5_000;
/** A DRVM with a long backlog then lets the others have their turn. */
const TURN_MS = 10_000;
/** A stop waits this long. What is left is copied after the next start. */
const BEFORE_STOP_MS = 60_000;

interface Report {
  mark: string;
  partitions: readonly PartitionLoad[];
}

/** Copies finished jobs, and the load of each partition, from the primaries whose heartbeats say that these have changed. */
@Injectable()
export class JobCollector extends RecurringService {
  readonly #logger = new Logger('JobHistory');
  /** By DRVM: from the heartbeats since the last round. */
  #reported = new Map<string, Report>();
  /** By DRVM: what is stored, with the partitions as JSON. */
  readonly #collected = new Map<string, { mark?: string; partitions?: string }>();
  readonly #stops = new Map<string, Promise<void>>();
  protected readonly rounds = new Recurring(
    COLLECT_EVERY_MS,
    () => this.collect(),
    ({ message }) => this.#logger.warn(`collecting finished jobs failed and will be retried: ${message}`),
  );

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    heartbeats: Heartbeats,
  ) {
    super();
    heartbeats.subscribe(({ containers }) => this.take(containers));
  }

  take(containers: readonly Pick<ContainerState, 'drvmId' | 'jobs'>[]): void {
    for (const { drvmId, jobs } of containers)
      if (jobs?.historyMark)
        this.#reported.set(drvmId, { mark: jobs.historyMark, partitions: jobs.partitions ?? [] });
  }

  async collect(): Promise<void> {
    const reported = this.#reported;
    this.#reported = new Map();
    for (const drvmId of this.#collected.keys()) if (!reported.has(drvmId)) this.#collected.delete(drvmId);
    await forEachConcurrently(DRVMS_AT_ONCE, [...reported], ([drvmId, report]) =>
      this.#logged(drvmId, () => this.#collectFrom(drvmId, report)),
    );
  }

  /** Copies the latest jobs of a DRVM that is about to be stopped, suspended or deleted. One call serves all slices. */
  beforeStop(drvmId: string): Promise<void> {
    const copy = async (): Promise<void> => {
      const { unrestricted } = this.database;
      const isUsed = this.#reported.has(drvmId) || (await jobHistoryRepository.queueOf(unrestricted, drvmId));
      if (isUsed) await this.#copy(drvmId, new Deadline(BEFORE_STOP_MS));
    };
    return this.#stops.getOrInsertComputed(drvmId, () =>
      this.#logged(drvmId, copy).finally(() => this.#stops.delete(drvmId)),
    );
  }

  async #collectFrom(drvmId: string, { mark, partitions }: Report): Promise<void> {
    const stored = this.#collected.getOrInsert(drvmId, {});
    if (stored.partitions !== JSON.stringify(partitions)) {
      await jobHistoryRepository.setLoads(this.database.unrestricted, drvmId, partitions);
      stored.partitions = JSON.stringify(partitions);
    }
    if (stored.mark !== mark && (await this.#copy(drvmId, new Deadline(TURN_MS)))) stored.mark = mark;
  }

  /** @returns whether the primary has no uncopied job left */
  async #copy(drvmId: string, until: Deadline): Promise<boolean> {
    const { unrestricted } = this.database;
    const slices = { select: { index: true, node: { select: { id: true, name: true } } } };
    const drvm = await unrestricted.drvm.findUnique({
      where: { id: drvmId },
      select: { name: true, homeIndex: true, slices },
    });
    if (drvm === null) return true;
    const { node } = primarySliceOf(drvm);
    const options = { timeoutMs: CALL_TIMEOUT_MS };
    let stored = (await jobHistoryRepository.queueOf(unrestricted, drvmId))?.receipt ?? null;
    while (!until.hasPassed) {
      const { result } = await this.links.callContainer(
        node,
        drvmId,
        'job.listUncopied',
        { stored },
        options,
      );
      if (result.jobs.length === 0) return true;
      await this.database.system((tx) => jobHistoryRepository.store(tx, drvmId, result.jobs, result.receipt));
      stored = result.receipt;
    }
    return false;
  }

  async #logged(drvmId: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      // A primary that is stopping or moving keeps its jobs for a later round.
      if (!(error instanceof DrvsError))
        this.#logger.warn(`the finished jobs of the DRVM ${drvmId} were not stored: ${error}`);
    }
  }
}
