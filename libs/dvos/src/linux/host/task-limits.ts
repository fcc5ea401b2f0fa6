import { DrvsError, TASK_HEADROOM_MIB } from '@drvs/contracts';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';

const MIB = 1_048_576;
/** runc, an init and a small program. */
const MIN_TASK_MEMORY_MIB = 12;
/** Many tasks may end at once, and `share` reads the usage of all. */
const SHARE_DELAY_MS = 20;
const MIN_PROCESSES = 128;
const MAX_PROCESSES = 16_384;

/**
 * The memory and process limits of a slice's tasks.
 *
 * Each task is limited to what the older ones leave, so a newcomer that wants too much is killed inside its own group. When
 * an older one grows, their common group runs out of memory, and oom-scores.ts decides.
 */
export class TaskLimits {
  #memoryMiB = 0;
  /** What `share` last wrote. */
  readonly #written = new WeakMap<Cgroup, string>();
  #timer: NodeJS.Timeout | undefined;

  /** @param all the parent of the tasks' groups */
  constructor(
    private readonly all: Cgroup,
    private readonly oldestFirst: () => readonly Cgroup[],
  ) {}

  get memoryMiB(): number {
    return this.#memoryMiB;
  }

  get usedBytes(): number {
    return this.all.memoryBytes();
  }

  /** The limit that a former agent has set. */
  assume(memoryMiB: number): void {
    this.#memoryMiB = memoryMiB;
  }

  /** @throws DrvsError StateConflict when the tasks use more; cgroup v2 would kill them instead of refusing */
  set(memoryMiB: number): void {
    this.all.create();
    const usedMiB = Math.ceil(this.usedBytes / MIB);
    if (memoryMiB < this.#memoryMiB && usedMiB > 0 && usedMiB + TASK_HEADROOM_MIB > memoryMiB) {
      throw new DrvsError(
        'StateConflict',
        `the tasks on this node use ${usedMiB} MiB, and the new size leaves them ${memoryMiB} MiB, which is too little`,
        {
          hint: 'Stop some tasks or move them to another node, then shrink it.',
          details: { class: 'memoryMiB', used: usedMiB, wanted: memoryMiB },
        },
      );
    }
    // One task at its limit of processes leaves as many for the others.
    this.all.set({ memoryMiB, pids: 2 * maxProcesses(memoryMiB) });
    this.#memoryMiB = memoryMiB;
    this.share();
  }

  /** Creates the group of a new task. @throws DrvsError InsufficientResources */
  admit(group: Cgroup): void {
    const leftMiB = this.#leftMiB(this.usedBytes);
    if (leftMiB < MIN_TASK_MEMORY_MIB) {
      throw new DrvsError(
        'InsufficientResources',
        `the tasks on this node use all of their ${this.#memoryMiB} MiB`,
        {
          hint: 'Stop a task, or give the DRVM more memory with `drvs drvm resize`.',
        },
      );
    }
    group.create();
    group.set({ memoryMiB: leftMiB, pids: maxProcesses(this.#memoryMiB) });
  }

  share(): void {
    const pids = maxProcesses(this.#memoryMiB);
    let olderBytes = 0;
    for (const group of this.oldestFirst()) {
      const usedBytes = group.memoryBytes();
      const memoryMiB = Math.max(
        MIN_TASK_MEMORY_MIB,
        Math.ceil(usedBytes / MIB) + 1,
        this.#leftMiB(olderBytes),
      );
      olderBytes += usedBytes;
      if (this.#written.get(group) === `${memoryMiB} ${pids}`) continue;
      try {
        group.set({ memoryMiB, pids });
        this.#written.set(group, `${memoryMiB} ${pids}`);
      } catch {
        // It has grown since it was measured, or it is being removed. The common group's limit holds until the next call.
      }
    }
  }

  shareSoon(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.share();
    }, SHARE_DELAY_MS).unref();
  }

  #leftMiB(olderBytes: number): number {
    return olderBytes === 0
      ? this.#memoryMiB
      : Math.floor(this.#memoryMiB - olderBytes / MIB) - TASK_HEADROOM_MIB;
  }
}

/** One process or thread per MiB, so that a fork bomb reaches this limit before that of memory. */
const maxProcesses = (memoryMiB: number): number =>
  Math.min(MAX_PROCESSES, Math.max(MIN_PROCESSES, memoryMiB));
