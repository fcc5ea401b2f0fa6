import {
  type ContainerSpec,
  DrvsError,
  msg,
  QueuePolicy,
  type Reservation,
  type SliceLoans,
  TASK_HEADROOM_MIB,
  TaskUsage,
} from '@drvs/contracts';
import { shareUsedUp, withReserve } from '../../driver/fair-share.js';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { type PersonGroups, type TaskLoad, weightOf } from './person-groups.js';
import { type Task } from './task.js';

const MIB = 1_048_576;
/** runc, an init and a small program. */
const MIN_TASK_MEMORY_MIB = 12;
/** Many tasks may end at once, and `share` reads the usage of all. */
const SHARE_DELAY_MS = 20;
/** Beyond a job's reservation: for the init and the kernel's own tables, and more while CRIU restores the task inside its group. */
const JOB_OVERHEAD_MIB = 8;
const RESTORE_OVERHEAD_MIB = 32;
/** A task that uses this much of a CPU takes its part of its person's cap. */
const BUSY_CPU = 0.02;
const MIN_SAMPLE_MS = 500;
const MIN_PROCESSES = 128;
const MAX_PROCESSES = 16_384;

/**
 * The memory and process limits of a slice's tasks.
 *
 * Each task is limited to what the older ones leave, so a newcomer that wants too much is killed inside its own group. When
 * an older one grows, their common group runs out of memory, and oom-scores.ts decides. A job's task is limited to its reservation.
 * With personal accounts, the same holds within each person's share.
 * What the slice has lent stays within these limits (loan-guard.ts). What it has borrowed is only for the jobs on those loans.
 */
export class TaskLimits {
  /** Whether the DRVM has more than one account, as its supervisor says. */
  hasColleagues = false;
  #hasAccounts = false;
  #cpuMilli = 0;
  #memoryMiB = 0;
  /** Both are parts of `#memoryMiB`. */
  #lentMiB = 0;
  #borrowedMiB = 0;
  /** Counts the changes of the slice, which in cgroup v1 can lower the CPU quotas below it. */
  #generation = 0;
  /** What `share` last wrote. */
  readonly #written = new WeakMap<Cgroup, string>();
  /** Admitted to start, not to be restored. Their person's cap holds from the beginning. */
  readonly #new = new WeakSet<Task>();
  readonly #restored = new WeakSet<Task>();
  #timer: NodeJS.Timeout | undefined;
  /** Of each person's tasks outside the queue. */
  #cap: Pick<QueuePolicy, 'outsideCpu' | 'outsideMemoryMiB'> = {};
  readonly #cpuUse = new WeakMap<Task, { cpuMs: number; atMs: number; cpus?: number; isBusy: boolean }>();

  /** @param all the parent of the tasks' groups */
  constructor(
    private readonly all: Cgroup,
    private readonly oldestFirst: () => readonly Task[],
    private readonly people: PersonGroups,
  ) {}

  get memoryMiB(): number {
    return this.#memoryMiB;
  }

  /**
   * The kernel's figure for a parent group can miss all that a child has taken in the last two seconds, so the tasks' own
   * figures count too. Only the parent's includes memory that ended tasks have left.
   */
  get usedBytes(): number {
    const ofTasks = this.oldestFirst().reduce((sum, { group }) => sum + group.memoryBytes(), 0);
    return Math.max(ofTasks, this.all.memoryBytes());
  }

  /** Without what it has borrowed, and with what it has lent. */
  get ownMiB(): number {
    return this.#memoryMiB - this.#borrowedMiB;
  }

  /** Without the tasks on borrowed memory. */
  get ownUsedBytes(): number {
    const borrowers = this.oldestFirst().filter(({ loan }) => loan);
    return borrowers.reduce((rest, { group }) => rest - group.memoryBytes(), this.usedBytes);
  }

  configure({ linux, limits }: ContainerSpec): void {
    this.#hasAccounts = linux?.accounts !== undefined;
    this.#cpuMilli = limits.cpuMilli;
    this.setCap(linux?.queue);
  }

  setCap({ outsideCpu, outsideMemoryMiB }: QueuePolicy = {}): void {
    if (this.#cap.outsideCpu !== undefined && outsideCpu === undefined)
      for (const { group } of this.oldestFirst().filter(({ identity }) => !identity.reservation))
        group.clearCpu();
    this.#cap = { outsideCpu, outsideMemoryMiB };
  }

  noteCpuUse(usages: ReadonlyMap<Task, Pick<TaskUsage, 'cpuMs'>>): void {
    const atMs = performance.now();
    for (const [task, { cpuMs }] of usages) {
      const last = this.#cpuUse.get(task);
      if (last && atMs - last.atMs < MIN_SAMPLE_MS) continue;
      this.#cpuUse.set(task, {
        cpuMs,
        atMs,
        cpus: last && (cpuMs - last.cpuMs) / (atMs - last.atMs),
        isBusy: !last || cpuMs - last.cpuMs > BUSY_CPU * (atMs - last.atMs),
      });
    }
  }

  /** A person's busy tasks share the CPUs equally, and each task gets the memory that their others leave. */
  #capOf(task: Task): { cpuMilli?: number; memoryMiB: number } {
    const { outsideCpu, outsideMemoryMiB = Number.POSITIVE_INFINITY } = this.#cap;
    if (task.identity.reservation || (outsideCpu ?? this.#cap.outsideMemoryMiB) === undefined)
      return { memoryMiB: Number.POSITIVE_INFINITY };
    const others = this.oldestFirst().filter(
      (each) => each !== task && !each.identity.reservation && each.identity.user === task.identity.user,
    );
    const busy = others.filter((each) => this.#cpuUse.get(each)?.isBusy ?? true);
    const usedMiB = others.reduce((sum, { group }) => sum + group.memoryBytes(), 0) / MIB;
    return {
      cpuMilli: outsideCpu && (outsideCpu * 1_000) / (busy.length + 1),
      memoryMiB: Math.floor(outsideMemoryMiB - usedMiB),
    };
  }

  /** The limit that a former agent has set. */
  assume(memoryMiB: number, loans?: SliceLoans): void {
    this.#noteSize(memoryMiB, loans);
    if (!this.#hasAccounts) return;
    // An earlier release has left no reserve of processes.
    this.all.create();
    this.all.set({ pids: this.#totalProcesses(this.#memoryMiB) });
  }

  #noteSize(memoryMiB: number, loans: SliceLoans | undefined): void {
    this.#lentMiB = loans?.lent.memoryMiB ?? 0;
    this.#borrowedMiB = borrowedMiBOf(loans);
    this.#memoryMiB = memoryMiB + this.#lentMiB;
  }

  /**
   * @param memoryMiB as in a spec: less what is lent, and plus what is borrowed
   * @throws DrvsError StateConflict when the tasks use more; cgroup v2 would kill them instead of refusing
   */
  set(memoryMiB: number, loans?: SliceLoans): void {
    this.all.create();
    const unusedMiB = this.oldestFirst().reduce(
      (sum, { identity: { reservation, container }, group, loan }) =>
        sum + (reservation && !container && !loan ? reservation.memoryMiB - group.memoryBytes() / MIB : 0),
      0,
    );
    const [keptMiB, totalMiB] = [memoryMiB - borrowedMiBOf(loans), memoryMiB + (loans?.lent.memoryMiB ?? 0)];
    if (keptMiB < this.ownMiB - this.#lentMiB)
      requireFit(this.ownUsedBytes / MIB + unusedMiB, keptMiB, TASK_HEADROOM_MIB);
    // Reservations do not count against the end of a loan, as its job could start nowhere until then.
    if (totalMiB < this.#memoryMiB) requireFit(this.usedBytes / MIB, totalMiB, 0);
    this.all.set({ memoryMiB: totalMiB, pids: this.#totalProcesses(totalMiB) });
    this.#noteSize(memoryMiB, loans);
    this.share();
    this.#generation++;
    if (this.#hasAccounts) this.people.forgetQuotas();
  }

  /** Creates the group of a new task. @throws DrvsError InsufficientResources */
  admit(task: Task, isNew: boolean): void {
    const { group, allowance: reservation } = task;
    const leftMiB = task.loan ? this.#memoryMiB : this.#leftMiB(this.ownUsedBytes);
    if (leftMiB < MIN_TASK_MEMORY_MIB) {
      throw new DrvsError(
        'InsufficientResources',
        msg`the tasks on this node use all of their ${this.#memoryMiB} MiB`,
        {
          hint: 'Stop a task, or give the DRVM more memory with `drvs drvm resize`.',
        },
      );
    }
    (isNew ? this.#new : this.#restored).add(task);
    const shareMiB = this.#sharePeople().get(task) ?? leftMiB;
    if (isNew && shareMiB < MIN_TASK_MEMORY_MIB) throw shareUsedUp('InsufficientResources', msg`memory`);
    group.create();
    const own = reservation && limitsOf(reservation, isNew ? JOB_OVERHEAD_MIB : RESTORE_OVERHEAD_MIB);
    // A person at their cap can still log in to end something, and a move needs more for a moment.
    const cap = isNew ? this.#capOf(task) : { memoryMiB: leftMiB };
    group.set({
      ...cap,
      memoryMiB: Math.min(leftMiB, shareMiB, Math.max(MIN_TASK_MEMORY_MIB, cap.memoryMiB)),
      ...own,
      cpuWeight: reservation && task.identity.account && weightOf(reservation.cpus),
      pids: maxProcesses(this.#memoryMiB),
    });
  }

  share(): void {
    const pids = maxProcesses(this.#memoryMiB);
    const shares = this.#sharePeople();
    let olderBytes = 0;
    for (const task of this.oldestFirst()) {
      const { group, allowance: reservation } = task;
      const usedBytes = group.memoryBytes();
      const cap =
        task.wasStarted || this.#new.has(task)
          ? this.#capOf(task)
          : { cpuMilli: undefined, memoryMiB: Number.POSITIVE_INFINITY };
      const memoryMiB = Math.max(
        MIN_TASK_MEMORY_MIB,
        Math.ceil(usedBytes / MIB) + 1,
        Math.min(cap.memoryMiB, this.#leftMiB(olderBytes), shares.get(task) ?? this.#memoryMiB),
      );
      if (!task.loan) olderBytes += usedBytes;
      const limits = {
        cpuMilli: cap.cpuMilli,
        memoryMiB,
        ...(reservation && limitsOf(reservation, JOB_OVERHEAD_MIB)),
        pids,
      };
      const written = `${limits.memoryMiB} ${cap.cpuMilli} ${pids} ${this.#generation}`;
      if (this.#written.get(group) === written) continue;
      if (reservation && (!task.wasStarted || usedBytes > reservation.memoryMiB * MIB)) continue;
      try {
        group.set(limits);
        this.#written.set(group, written);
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

  /** Sets each person's limits. @returns for each task outside the queue, the MiB that its person's older tasks leave */
  #sharePeople(): Map<Task, number> {
    const left = new Map<Task, number>();
    if (!this.#hasAccounts) return left;
    const loads = new Map(this.oldestFirst().map((task) => [task, this.#loadOf(task)]));
    const { memoryMiB, hasColleagues } = this;
    const pids = this.#totalProcesses(memoryMiB);
    this.people.update({ ...this.#cap, cpuMilli: this.#cpuMilli, memoryMiB, pids, hasColleagues }, [
      ...loads.values(),
    ]);
    const older = new Map<number, number>();
    for (const [task, { uid, memoryMiB: usedMiB }] of loads) {
      if (uid === undefined || task.identity.reservation) continue;
      const olderMiB = older.get(uid) ?? 0;
      const headroomMiB = olderMiB > TASK_HEADROOM_MIB ? TASK_HEADROOM_MIB : 0;
      left.set(task, Math.floor(this.people.memoryMiBOf(uid) - olderMiB - headroomMiB));
      older.set(uid, olderMiB + usedMiB);
    }
    return left;
  }

  #loadOf(task: Task): TaskLoad {
    const { account, reservation, container } = task.identity;
    const reservedCpus = reservation && (container ? 0 : reservation.cpus);
    const { cpus = reservedCpus ?? 0, isBusy = true } = this.#cpuUse.get(task) ?? {};
    return {
      uid: task.parentGroups.length > 0 ? account?.uid : undefined,
      reservedCpus,
      // The counter goes with the group when the task is saved.
      cpus: Math.max(0, cpus),
      isBusy,
      memoryMiB: task.group.memoryBytes() / MIB,
      isRestoring: this.#restored.has(task) && !task.wasStarted,
    };
  }

  /** One task at its limit of processes leaves as many for the others. */
  #totalProcesses(memoryMiB: number): number {
    const pids = 2 * maxProcesses(memoryMiB);
    return this.#hasAccounts ? Math.floor(withReserve(pids)) : pids;
  }

  #leftMiB(olderBytes: number): number {
    return olderBytes === 0 ? this.ownMiB : Math.floor(this.ownMiB - olderBytes / MIB) - TASK_HEADROOM_MIB;
  }
}

const borrowedMiBOf = (loans: SliceLoans | undefined): number =>
  (loans?.borrowed ?? []).reduce((sum, { memoryMiB }) => sum + memoryMiB, 0);

function requireFit(neededMiB: number, memoryMiB: number, headroomMiB: number): void {
  const usedMiB = Math.ceil(neededMiB);
  if (usedMiB <= 0 || usedMiB + headroomMiB <= memoryMiB) return;
  throw new DrvsError(
    'StateConflict',
    msg`the tasks on this node use ${usedMiB} MiB, and the new size leaves them ${memoryMiB} MiB, which is too little`,
    {
      hint: 'Stop some tasks or move them to another node, then shrink it.',
      details: { class: 'memoryMiB', used: usedMiB, wanted: memoryMiB },
    },
  );
}

/** One process or thread per MiB, so that a fork bomb reaches this limit before that of memory. */
const maxProcesses = (memoryMiB: number): number =>
  Math.min(MAX_PROCESSES, Math.max(MIN_PROCESSES, memoryMiB));

const limitsOf = (
  { cpus, memoryMiB }: Reservation,
  overheadMiB: number,
): { cpuMilli: number; memoryMiB: number } => ({
  cpuMilli: cpus * 1_000,
  memoryMiB: memoryMiB + overheadMiB,
});
