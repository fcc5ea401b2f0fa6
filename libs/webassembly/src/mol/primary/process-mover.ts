import { DrvsError, type MigrationMode, type MigrationResult, msg } from '@drvs/contracts';
import { type Ending, endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import type { Nodes } from '../nodes/nodes.js';
import type { SystaskPort } from '../nodes/systask.js';
import type { Protection } from '../process-replication/protection.js';
import type { MigrationOutcome, Migrations } from '../processes/migrations.js';
import type { SignalDelivery } from '../processes/signal-delivery.js';
import type { ProcessEntry } from '../servers/pm/table.js';
import type { Sched } from '../servers/sched/sched.js';
import { alreadyEnded, NODE_LOST } from './exit-reasons.js';
import type { EmitProcessEvent, ProcessExits } from './process-exits.js';

interface MoverOptions {
  readonly nodes: Nodes;
  readonly migrations: Migrations;
  readonly sched: Sched;
  readonly signals: SignalDelivery;
  readonly exits: ProcessExits;
  readonly protection: Protection;
  readonly report: EmitProcessEvent;
}

/** Migrates processes, and keeps a migration and other work on the same image apart. */
export class ProcessMover {
  /** Those who wait for the end of a process's migration. */
  #waiters: { entry: ProcessEntry; resolve: () => void }[] = [];
  /** What a kernel does with the image of a process at present, by its pid: the process does not move meanwhile. */
  readonly #restUntil = new Map<number, Promise<void>>();

  constructor(private readonly o: MoverOptions) {}

  /**
   * Does `work` at the node that has the process, which does not move meanwhile. It begins when the process has been set
   * aside in the call that asks for it.
   */
  async atRest<T>(entry: ProcessEntry, work: (systask: SystaskPort) => Promise<T>): Promise<T> {
    await Promise.resolve();
    while (entry.state === 'migrating' || isRecovering(entry)) {
      await new Promise<void>((resolve) => this.#waiters.push({ entry, resolve }));
    }
    if (entry.ending !== null) throw alreadyEnded(entry);
    const working = work(this.o.nodes.at(entry.index).systask);
    const settled = working.then(
      () => undefined,
      () => undefined,
    );
    this.#restUntil.set(entry.pid, settled);
    try {
      return await working;
    } finally {
      if (this.#restUntil.get(entry.pid) === settled) this.#restUntil.delete(entry.pid);
    }
  }

  async move(
    entry: ProcessEntry,
    to: number,
    requestKey: string,
    mode?: MigrationMode,
  ): Promise<MigrationResult> {
    if (entry.state === 'starting')
      throw new DrvsError('StateConflict', msg`process ${entry.pid} is still starting`);
    const earlier = this.o.migrations.resultOf(requestKey);
    if (earlier !== undefined) return earlier;
    await this.#restUntil.get(entry.pid);
    if (entry.ending !== null) throw alreadyEnded(entry);
    if (isRecovering(entry))
      throw new DrvsError('MigrationUnderWay', msg`process ${entry.pid} is being recovered from its backup`, {
        hint: 'Try again in a moment.',
      });
    try {
      return await this.o.migrations.move(entry, to, requestKey, mode);
    } catch (error) {
      // Lost with its node: the migration's own error says so. Otherwise it came to its end before it could be frozen.
      const ending = this.#endingOf(entry);
      if (ending === null || ending.reason?.startsWith(NODE_LOST)) throw error;
      throw alreadyEnded(entry);
    }
  }

  /** As it is now: it may have ended during an await. */
  #endingOf(entry: ProcessEntry): Ending | null {
    return entry.ending;
  }

  migrated(entry: ProcessEntry, outcome: MigrationOutcome): void {
    // The child of a fork onto another node: its parent hears how it went.
    if (entry.state === 'starting') return;
    if (outcome.kind === 'moved') {
      this.o.sched.migrated(outcome.result);
      const { from, to, pauseMs, bytes } = outcome.result;
      const text = `moved from ${from} to ${to}: ${bytes} bytes, ${pauseMs.toFixed(1)} ms pause`;
      this.o.report('process.migrated', entry.pid, entry.index, text, { from, to, pauseMs, bytes });
    } else {
      this.o.report('process.migration-failed', entry.pid, entry.index, outcome.reason);
      if (outcome.kind === 'lost')
        this.o.exits.end(entry, endingOfSignal(SIGKILL, `${NODE_LOST}: ${outcome.reason}`));
    }
    this.landed(entry);
    this.o.signals.release(entry);
    this.o.protection.refresh(entry);
  }

  /** Its migration or recovery is over. */
  landed(entry: ProcessEntry): void {
    const landed = this.#waiters.filter((waiter) => waiter.entry === entry);
    this.#waiters = this.#waiters.filter((waiter) => waiter.entry !== entry);
    for (const { resolve } of landed) resolve();
  }
}

const isRecovering = ({ replication, ending }: ProcessEntry): boolean =>
  ending === null && replication?.isRecovering === true;
