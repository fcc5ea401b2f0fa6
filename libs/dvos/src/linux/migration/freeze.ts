/**
 * A file lock cannot pass from one node to another: the source frees it, and the target takes it. In between, the tasks that
 * could take it are frozen, and their people start no task and write no file through the API.
 */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { Changes } from '../../driver/changes.js';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { callPeer, NO_TIMEOUT } from '../../supervisor/slice/protocol.js';
import { covers, EVERYONE, type FreezeScope, overlap } from './freeze-scope.js';

/** For the starts and writes in progress, and then for the slices. */
const TIMEOUT_MS = 30_000;
/** A slice that takes longer thaws its tasks in the background. */
const THAW_WAIT_MS = 10_000;

export class Freeze {
  readonly #changes = new Changes();
  /** By the pid of the task that moves. Their scopes do not overlap. */
  readonly #frozen = new Map<number, { scope: FreezeScope; indexes: number[] }>();
  readonly #underWay = new Set<FreezeScope>();

  constructor(private readonly deps: Parts<'peers' | 'table' | 'signal'>) {}

  /** The pids of the tasks for whose moves others are frozen. */
  get inForceFor(): number[] {
    return [...this.#frozen].flatMap(([pid, { indexes }]) => (indexes.length > 0 ? pid : []));
  }

  get isInForce(): boolean {
    return this.inForceFor.length > 0;
  }

  /**
   * Runs `work` while no freeze that concerns it is in force; the next one waits for it.
   * @param scope the accounts as which it may act
   */
  async outside<T>(work: () => Promise<T>, scope: FreezeScope = EVERYONE): Promise<T> {
    const entry = { uid: scope.uid };
    const isFree = (): boolean => ![...this.#frozen.values()].some((each) => overlap(each.scope, entry));
    while (!isFree()) await this.#changes.until(isFree, this.deps.signal);
    this.#underWay.add(entry);
    try {
      return await work();
    } finally {
      this.#underWay.delete(entry);
      this.#changes.notify();
    }
  }

  /** The nodes that have tasks in `scope`. A lost task may still run on a node that does not respond. */
  nodesOf(scope: FreezeScope): number[] {
    const { peers, table } = this.deps;
    const places = table
      .alive()
      .filter((task) => covers(scope, task))
      .flatMap((task) => (task.state === 'lost' ? [...task.suspects.keys()] : task.index));
    return [...new Set(places)].filter((index) => peers.has(index));
  }

  /** Spares a task a pause at whose end `begin` would wait or fail. It holds nobody back. */
  async prepare(scope: FreezeScope): Promise<void> {
    const { peers, signal } = this.deps;
    const earlier = [...this.#underWay].filter((work) => overlap(scope, work));
    const haveEnded = (): boolean => !earlier.some((work) => this.#underWay.has(work));
    if (!(await this.#changes.within(TIMEOUT_MS, haveEnded, signal)))
      throw cannotFreeze('a task is still starting, or a file is being written');
    const silent = this.nodesOf(scope).find((index) => !peers.isUp(index));
    if (silent !== undefined) throw cannotFreeze(peers.unreachable(silent).texts.message);
  }

  /** The task must be alone in `scope` (turns.ts). Call `end` also if this fails. */
  async begin({ pid }: Task, scope: FreezeScope): Promise<void> {
    const { peers } = this.deps;
    const frozen = { scope, indexes: [] as number[] };
    this.#frozen.set(pid, frozen);
    await this.prepare(scope);
    frozen.indexes = this.nodesOf(scope);
    const freezing = frozen.indexes.map((index) =>
      callPeer(peers, index, 'slice.freeze', { except: pid, ...scope }, { timeoutMs: TIMEOUT_MS }).catch(
        (error: unknown) => {
          throw cannotFreeze(msg`on ${peers.nameOf(index)}, ${DrvsError.from(error).texts.message}`);
        },
      ),
    );
    await Promise.all(freezing);
  }

  /** Never throws: a slice that has lost the primary thaws its tasks when it joins again. */
  async end({ pid }: Task): Promise<void> {
    const frozen = this.#frozen.get(pid);
    if (frozen === undefined) return;
    const { peers } = this.deps;
    const thawing = frozen.indexes
      .splice(0)
      .filter((index) => peers.isUp(index))
      .map((index) =>
        callPeer(peers, index, 'slice.thaw', { except: pid }, NO_TIMEOUT).catch(logFailure('a thaw')),
      );
    await within(THAW_WAIT_MS, Promise.all(thawing));
    this.#frozen.delete(pid);
    this.#changes.notify();
  }
}

const cannotFreeze = (why: Localizable): DrvsError =>
  new DrvsError(
    'MigrationFailed',
    msg`it holds a file lock, and the other tasks could not be frozen: ${why}`,
    {
      hint: 'Try again when all nodes of the DRVM respond and run this release.',
    },
  );
