/** What the tasks on each node use together. The sums are kept, so that placing a task does not visit all the others. */
import type { Task } from './task.js';

interface Load {
  readonly tasks: readonly Task[];
  readonly committedBytes: number;
  readonly usedBytes: number;
  readonly taskCpus: readonly (number | null)[];
}

const loadOf = (tasks: readonly Task[]): Load => ({
  tasks,
  committedBytes: tasks.reduce((sum, task) => sum + task.committedBytes, 0),
  usedBytes: tasks.reduce((sum, task) => sum + task.memoryBytes, 0),
  taskCpus: tasks.map(({ cpus }) => cpus),
});

export class TaskLoads {
  readonly #byNode = new Map<number, Load>();

  on(index: number): Load {
    return this.#byNode.get(index) ?? loadOf([]);
  }

  countAll(tasks: readonly Task[]): void {
    this.#byNode.clear();
    for (const [index, there] of Map.groupBy(tasks, (task) => task.index)) this.countNode(index, there);
  }

  countNode(index: number, candidates = this.on(index).tasks): void {
    const isThere = (task: Task): boolean =>
      task.index === index && task.state !== 'lost' && task.state !== 'ended';
    this.#byNode.set(index, loadOf(candidates.filter(isThere)));
  }

  /** For a task that has started, moved or ended. */
  update(task: Task): void {
    const { index, target } = task.record;
    this.countNode(index, [...this.on(index).tasks.filter((other) => other !== task), task]);
    if (target !== undefined) this.countNode(target);
  }
}
