import type { Task } from './task.js';

/** Groups tasks by a key that does not change while they live, oldest first. */
export class TaskIndex<Key> {
  readonly #groups = new Map<Key, Set<Task>>();

  constructor(private readonly keyOf: (task: Task) => Key) {}

  get(key: Key): Task[] {
    return [...(this.#groups.get(key) ?? [])];
  }

  add(task: Task): void {
    const key = this.keyOf(task);
    this.#groups.set(key, (this.#groups.get(key) ?? new Set<Task>()).add(task));
  }

  delete(task: Task): void {
    const key = this.keyOf(task);
    const group = this.#groups.get(key);
    if (group?.delete(task) && group.size === 0) this.#groups.delete(key);
  }
}
