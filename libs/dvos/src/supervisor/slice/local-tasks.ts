/** The task containers on this node. A task is listed from before it can run until the agent has confirmed its removal. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, msg, type SliceLayout, type TaskIdentity, type TaskUsage } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { Agent } from './agent.js';
import type { Relay } from './relay.js';

interface LocalTask {
  /** Settles when the agent has responded to `task.start`. */
  starting?: Promise<unknown>;
  isDoomed?: boolean;
  removing?: Promise<TaskUsage | null>;
}

export class LocalTasks {
  /** Removes what else belongs to a task, before another of that pid is added. */
  afterRemoval: (pid: number) => Promise<void> = async () => {};
  readonly #tasks = new Map<number, LocalTask>();

  constructor(
    private readonly agent: Agent,
    private readonly relay: Relay,
    /** @throws DrvsError until the agent has opened the slice */
    readonly layout: () => SliceLayout,
  ) {}

  pids(): number[] {
    return [...this.#tasks.keys()].filter((pid) => this.has(pid));
  }

  has(pid: number): boolean {
    const task = this.#tasks.get(pid);
    return task !== undefined && !task.isDoomed;
  }

  /** Call it before the agent starts or restores the task. It replaces an earlier container of that pid. */
  async add({ pid }: TaskIdentity): Promise<void> {
    await this.#add(pid, async () => {});
  }

  async #add<T>(pid: number, start: () => Promise<T>): Promise<T> {
    if (this.#tasks.has(pid)) await this.remove(pid);
    mkdirSync(join(this.layout().linkFolder, String(pid)), { recursive: true, mode: 0o755 });
    const task: LocalTask = {};
    this.#tasks.set(pid, task);
    const starting = start();
    task.starting = starting;
    return starting;
  }

  /** @param isWanted checked before the container starts: an earlier one may have had to be removed first */
  start(identity: TaskIdentity, isWanted: () => void): Promise<{ environment?: string[] }> {
    return this.#add(identity.pid, async () => {
      isWanted();
      await this.listen(identity.pid);
      return this.agent('task.start', identity);
    });
  }

  async listen(pid: number): Promise<void> {
    if (!this.has(pid)) throw new DrvsError('NotFound', msg`task ${pid} is not on this node`);
    await this.relay.listen(pid, join(this.layout().linkFolder, String(pid), 'init.sock'));
  }

  /** Resolves when nothing of the task runs on this node. @returns its last usage */
  async remove(pid: number): Promise<TaskUsage | null> {
    const task = this.#tasks.get(pid);
    if (task === undefined) return null;
    task.isDoomed = true;
    task.removing ??= this.#remove(pid, task).finally(() => {
      task.removing = undefined;
    });
    return task.removing;
  }

  async #remove(pid: number, task: LocalTask): Promise<TaskUsage | null> {
    await Promise.allSettled([task.starting]);
    this.relay.close(pid);
    const usage = await this.agent('task.remove', { pid });
    await this.afterRemoval(pid);
    this.#tasks.delete(pid);
    return usage;
  }

  async removeAll(keep: readonly number[] = []): Promise<void> {
    const kept = new Set(keep.filter((pid) => this.has(pid)));
    await Promise.all([...this.#tasks.keys()].filter((pid) => !kept.has(pid)).map((pid) => this.remove(pid)));
  }

  retryFailedRemovals(): void {
    for (const [pid, { isDoomed, removing }] of this.#tasks)
      if (isDoomed && !removing) this.remove(pid).catch(logFailure(`removing task ${pid}`));
  }
}
