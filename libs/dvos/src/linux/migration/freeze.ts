/**
 * A file lock cannot pass from one node to another: the source frees it, and the target takes it. In between, the DRVM's other
 * tasks are frozen, no task starts, and no file is written through the API.
 */
import { DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { Changes } from '../../driver/changes.js';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { callPeer, NO_TIMEOUT } from '../../supervisor/slice/protocol.js';

/** For the starts and writes in progress, and then for the slices. */
const TIMEOUT_MS = 30_000;
/** A slice that takes longer thaws its tasks in the background. */
const THAW_WAIT_MS = 10_000;

export class Freeze {
  readonly #changes = new Changes();
  #frozen: { except: number; indexes: number[] } | null = null;
  #underWay = 0;

  constructor(private readonly deps: Parts<'peers' | 'table' | 'signal'>) {}

  get isInForce(): boolean {
    return (this.#frozen?.indexes.length ?? 0) > 0;
  }

  /** Runs `work` while no freeze is in force; the next one waits for it. */
  async outside<T>(work: () => Promise<T>): Promise<T> {
    while (this.#frozen !== null) await this.#changes.until(() => this.#frozen === null, this.deps.signal);
    this.#underWay++;
    try {
      return await work();
    } finally {
      this.#underWay--;
      this.#changes.notify();
    }
  }

  /** One at a time, and while no other task is being saved. Call `end` also if this fails. */
  async begin({ pid }: Task): Promise<void> {
    const { peers, table, signal } = this.deps;
    const frozen = { except: pid, indexes: [] as number[] };
    this.#frozen = frozen;
    if (!(await this.#changes.within(TIMEOUT_MS, () => this.#underWay === 0, signal)))
      throw cannotFreeze('a task is still starting, or a file is being written');
    // A lost task may still run on a node that does not respond.
    const places = table
      .alive()
      .flatMap((task) => (task.state === 'lost' ? [...task.suspects.keys()] : task.index));
    frozen.indexes = [...new Set(places)].filter((index) => peers.has(index));
    const freezing = frozen.indexes.map((index) =>
      callPeer(peers, index, 'slice.freeze', { except: pid }, { timeoutMs: TIMEOUT_MS }).catch(
        (error: unknown) => {
          throw cannotFreeze(`on ${peers.nameOf(index)}, ${DrvsError.from(error).message}`);
        },
      ),
    );
    await Promise.all(freezing);
  }

  /** Never throws: a slice that has lost the primary thaws its tasks when it joins again. */
  async end({ pid }: Task): Promise<void> {
    if (this.#frozen?.except !== pid) return;
    const { peers } = this.deps;
    const thawing = this.#frozen.indexes
      .splice(0)
      .filter((index) => peers.isUp(index))
      .map((index) =>
        callPeer(peers, index, 'slice.thaw', { except: pid }, NO_TIMEOUT).catch(logFailure('a thaw')),
      );
    await within(THAW_WAIT_MS, Promise.all(thawing));
    this.#frozen = null;
    this.#changes.notify();
  }
}

const cannotFreeze = (why: string): DrvsError =>
  new DrvsError(
    'MigrationFailed',
    msg`it holds a file lock, and the other tasks could not be frozen: ${why}`,
    {
      hint: 'Try again when all nodes of the DRVM respond and run this release.',
    },
  );
