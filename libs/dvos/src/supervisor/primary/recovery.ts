/**
 * Starts lost tasks again. All copies share `/home`, so a task waits until the old one is known to be gone: its node has
 * joined again and has confirmed the removal, or the control plane has fenced the node and dropped it from the spec.
 */
import { DrvsError } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import { endingOfSignal, failedBy } from '../../processes/ending.js';
import { SIGKILL } from '../../processes/signals.js';
import { lossOf } from '../state/task-record.js';
import type { Basics } from './kind.js';
import type { Parts } from './parts.js';
import { leastLoaded, type NodeLoad } from './placement.js';
import type { Task } from './task.js';

const CHECK_EVERY_MS = 1_000;

type RecoveryDeps = Parts<'table' | 'nodes' | 'tasks' | 'launcher'> &
  Basics<'places' | 'signal' | 'track' | 'announce' | 'acceptsWork' | 'placesToRestart' | 'resume'>;

export class Recovery {
  readonly #confirming = new Set<Task>();

  constructor(private readonly deps: RecoveryDeps) {
    const timer = setInterval(() => this.check(), CHECK_EVERY_MS).unref();
    deps.signal.addEventListener('abort', () => clearInterval(timer));
  }

  check(): void {
    const { table, tasks, places, acceptsWork } = this.deps;
    const fenced = table.alive().filter(({ state, index }) => state === 'running' && !places.has(index));
    for (const task of fenced)
      tasks.lose(task, failedBy('node-lost', `${task.record.node} was fenced or removed`));
    if (!acceptsWork()) return;
    for (const task of table.alive()) {
      if (task.state !== 'lost' || task.record.queued || task.isPostponed || this.#confirming.has(task))
        continue;
      for (const index of task.suspects.keys()) if (!places.has(index)) task.suspects.delete(index);
      if (task.suspects.size > 0) this.#confirmRemoval(task);
      else if (task.record.checkpoints?.last) this.deps.resume?.(task);
      else this.#place(task);
    }
  }

  #confirmRemoval(task: Task): void {
    const { nodes, places } = this.deps;
    const index = [...task.suspects.keys()].find((each) => nodes.hasJoined(each));
    if (index === undefined) return;
    this.#confirming.add(task);
    void Promise.all(task.suspects.get(index)!.map((pid) => places.removeTask(index, pid))).then(
      () => {
        this.#confirming.delete(task);
        task.suspects.delete(index);
        this.check();
      },
      (error: unknown) => {
        this.#confirming.delete(task);
        logFailure(`removing lost task ${task.pid}`)(error);
      },
    );
  }

  #place(task: Task): void {
    let node: NodeLoad;
    try {
      node = leastLoaded(this.deps.placesToRestart(task));
    } catch {
      // `ps` shows that it waits for a node.
      return;
    }
    void this.deps.track(this.#restart(task, node));
  }

  async #restart(task: Task, node: NodeLoad): Promise<void> {
    const { launcher, tasks } = this.deps;
    const { record, command } = task;
    const before = { ...record };
    const lost = record.lost!;
    Object.assign(record, { lost: undefined, hasMemoryKills: undefined });
    task.startAgainOn(node);
    task.supersedeOutput({ stdout: 0, stderr: 0 });
    const { session } = task;
    try {
      await launcher.launch(task, record.restart!);
      this.deps.announce('process.restarted', task, `${command} restarted on ${node.name}: ${lost}`, {
        command,
        lost,
      });
    } catch (error) {
      const isLostAgain = task.session !== session || record.lost !== undefined;
      const reason = lossOf(before, `, and it could not be restarted: ${DrvsError.from(error).message}`);
      if (!isLostAgain) tasks.end(task, endingOfSignal(SIGKILL, reason), lost);
    }
  }
}
