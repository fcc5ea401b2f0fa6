import { Changes } from '../../driver/changes.js';
import { fitsShare, withReserve } from '../../driver/fair-share.js';
import type { Task } from '../../supervisor/primary/task.js';
import { covers, EVERYONE, type FreezeScope } from './freeze-scope.js';

/** More would only lengthen each other's pauses. A move counts on both of its nodes. */
const MAX_PER_NODE = 4;

interface Turn {
  readonly uid: number | undefined;
  readonly nodes: readonly number[];
  /** The tasks that it may freeze. None of them begins a turn. */
  excludes?: FreezeScope;
}

const nodesOf = ({ index, destination = index }: Task): number[] => [index, destination];
const excludes = (turn: Turn, other: Pick<Turn, 'uid'>): boolean =>
  turn.excludes !== undefined && covers(turn.excludes, other);

/** Moves and checkpoints wait here: one at a time for a task, and a few for each node. */
export class Turns {
  readonly #busy = new Map<Task, Turn>();
  /** The turns that wait in `alone`, in order. Their tasks run, so they can be frozen. */
  readonly #waiting: Turn[] = [];
  readonly #changes = new Changes();

  constructor(private readonly signal: AbortSignal) {}

  async take<T>(task: Task, work: () => Promise<T>): Promise<T> {
    while (!this.#isFree(task)) await this.#changes.until(() => this.#isFree(task), this.signal);
    this.#busy.set(task, { uid: task.uid, nodes: nodesOf(task) });
    try {
      return await work();
    } finally {
      this.#busy.delete(task);
      this.#changes.notify();
    }
  }

  /**
   * Waits until CRIU works on no other task in `scope`, as a freeze would disturb it. That holds to the end of the task's turn.
   * Call it in that turn, while the task is not paused.
   */
  async alone(task: Task, scope: FreezeScope = EVERYONE): Promise<void> {
    const turn = this.#busy.get(task)!;
    const waiting = this.#waiting;
    turn.excludes = scope;
    waiting.push(turn);
    this.#changes.notify();
    const isAlone = (): boolean =>
      this.#rivalsOf(turn, scope).every((rival) => waiting.indexOf(rival) > waiting.indexOf(turn));
    while (!isAlone()) await this.#changes.until(isAlone, this.signal);
    waiting.splice(waiting.indexOf(turn), 1);
  }

  /** Like `alone`, for a paused task, which must not wait. @returns whether it is alone */
  tryAlone(task: Task, scope: FreezeScope): boolean {
    const turn = this.#busy.get(task)!;
    if (!this.#rivalsOf(turn, scope).every((rival) => this.#waiting.includes(rival))) return false;
    if (turn.excludes === undefined || scope.uid === undefined) turn.excludes = scope;
    return true;
  }

  #rivalsOf(turn: Turn, scope: FreezeScope): Turn[] {
    return [...this.#busy.values()].filter(
      (other) => other !== turn && (covers(scope, other) || excludes(other, turn)),
    );
  }

  #isFree(task: Task): boolean {
    const turns = [...this.#busy.values()];
    const on = (index: number): Turn[] => turns.filter(({ nodes }) => nodes.includes(index));
    return (
      !this.#busy.has(task) &&
      !turns.some((turn) => excludes(turn, task)) &&
      nodesOf(task).every((index) => fitsShare(withReserve(MAX_PER_NODE), on(index), task))
    );
  }
}
