/**
 * The control groups of the people who have tasks on a slice, in a DRVM with personal accounts. The kernel enforces each
 * person's share over all their tasks together, so more tasks bring no more processes, memory or CPU time.
 *
 *     uid-<uid>           processes; the weight of one CPU and of those that the person's jobs have reserved
 *         <pid>           a job's task
 *         outside         memory and CPU time
 *             <pid>       a task outside the queue
 */
import { personalShare, type QueuePolicy, type TaskIdentity } from '@drvs/contracts';
import type { Cgroup, GroupLimits } from '../../host/cgroups/cgroup-tree.js';

const OUTSIDE = 'outside';
/** Enough for a login. Even a DRVM's only person leaves it free, for the next one. */
const LOGIN_MIB = 32;
/** Enough for runc to start a task. */
const MIN_MEMORY_MIB = 16;
const MIN_PROCESSES = 32;
/** Above four fifths, because a slice borrows CPU time only while it uses 85 % of its quota. */
const CPU_SHARE = 0.9;
const WEIGHT_PER_CPU = 100;
const MAX_WEIGHT = 10_000;
/** So that a series of short tasks does not create the groups each time. */
const KEEP_EMPTY_MS = 60_000;

const nameOf = (uid: number): string => `uid-${uid}`;

/** The groups between that of all tasks and a task's own. */
export const parentGroupsOf = ({ account, reservation }: TaskIdentity): string[] =>
  account ? [nameOf(account.uid), ...(reservation ? [] : [OUTSIDE])] : [];

export const weightOf = (cpus: number): number => Math.min(MAX_WEIGHT, Math.ceil(cpus * WEIGHT_PER_CPU));

export interface TaskLoad {
  /** Undefined for a task that an earlier release has started outside these groups. */
  readonly uid: number | undefined;
  /** Undefined outside the queue. */
  readonly reservedCpus: number | undefined;
  readonly cpus: number;
  readonly isBusy: boolean;
  readonly memoryMiB: number;
  readonly isRestoring: boolean;
}

/** What the slice has for its tasks. A cap of the queue's policy replaces the share. */
export interface SliceRoom extends Pick<QueuePolicy, 'outsideCpu' | 'outsideMemoryMiB'> {
  readonly cpuMilli: number;
  readonly memoryMiB: number;
  readonly pids: number;
  /** Whether the DRVM has more than one account. */
  readonly hasColleagues: boolean;
}

interface Person {
  /** The limits in force. */
  readonly whole: GroupLimits;
  readonly outside: GroupLimits;
  seenAtMs: number;
}

export class PersonGroups {
  readonly #people = new Map<number, Person>();

  /** @param removeIfEmpty removes a child of `all` from every hierarchy */
  constructor(
    private readonly all: Cgroup,
    private readonly removeIfEmpty: (name: string) => void,
  ) {}

  /** The limit of a person's tasks outside the queue, together. */
  memoryMiBOf(uid: number): number {
    return this.#people.get(uid)?.outside.memoryMiB ?? Number.POSITIVE_INFINITY;
  }

  /** After a change of the slice, which in cgroup v1 can lower the quotas below it. The next `update` writes them again. */
  forgetQuotas(): void {
    for (const { outside } of this.#people.values()) outside.cpuMilli &&= Number.NaN;
  }

  /** After the groups were removed with the slice's. */
  forgetAll(): void {
    this.#people.clear();
  }

  update(room: SliceRoom, tasks: readonly TaskLoad[], nowMs = performance.now()): void {
    const byPerson = Map.groupBy(tasks, ({ uid }) => uid);
    const freePids = room.pids - this.all.threads();
    const freeMiB = room.memoryMiB - sumOf(tasks, 'memoryMiB');
    const freeMilli = room.cpuMilli - sumOf(tasks, 'cpus') * 1_000;
    const busy = new Set(tasks.filter((task) => task.isBusy && isOutside(task)).map(({ uid }) => uid));
    const reservedCpus = sumOf(tasks, 'reservedCpus');
    for (const [uid, own] of byPerson) {
      if (uid === undefined) continue;
      const group = this.all.child(nameOf(uid));
      const person = this.#people.get(uid) ?? this.#create(uid, group);
      person.seenAtMs = nowMs;
      // A drain must be able to bring a task to any node that has room for it.
      const isRestoring = own.some((task) => task.isRestoring);
      write(group, person.whole, {
        pids: isRestoring ? room.pids : processLimit(group.threads(), freePids, person.whole.pids),
        cpuWeight: weightOf(1 + sumOf(own, 'reservedCpus')),
      });
      const outside = own.filter(isOutside);
      // Weights alone would not do: on a node with idle cores, whoever has the most processes uses up the slice's quota.
      const equalMilli = room.cpuMilli / (busy.size + (busy.has(uid) ? 0 : 1) + reservedCpus);
      const cpuMilli = CPU_SHARE * Math.max(equalMilli, freeMilli + sumOf(outside, 'cpus') * 1_000);
      write(group.child(OUTSIDE), person.outside, {
        cpuMilli: byPerson.size > 1 && room.outsideCpu === undefined ? Math.round(cpuMilli) : undefined,
        memoryMiB:
          isRestoring || room.outsideMemoryMiB !== undefined
            ? room.memoryMiB
            : memoryLimit(room, sumOf(outside, 'memoryMiB'), freeMiB, person.outside.memoryMiB),
      });
    }
    for (const [uid, { seenAtMs }] of this.#people) {
      if (nowMs - seenAtMs <= KEEP_EMPTY_MS) continue;
      this.#people.delete(uid);
      this.removeIfEmpty(nameOf(uid));
    }
  }

  #create(uid: number, group: Cgroup): Person {
    group.child(OUTSIDE).create();
    // A former agent may have left a quota.
    group.child(OUTSIDE).clearCpu();
    const person = { whole: {}, outside: {}, seenAtMs: 0 };
    this.#people.set(uid, person);
    return person;
  }
}

const isOutside = ({ reservedCpus }: TaskLoad): boolean => reservedCpus === undefined;

const sumOf = (tasks: readonly TaskLoad[], field: 'memoryMiB' | 'cpus' | 'reservedCpus'): number =>
  tasks.reduce((sum, task) => sum + (task[field] ?? 0), 0);

/** When others take more, a limit falls no lower than this, so that what runs already can still grow. */
const lowestLimit = (used: number, free: number, limit = Number.POSITIVE_INFINITY): number =>
  Math.min(limit, used + Math.max(0, free) / 2);

const processLimit = (used: number, free: number, limit: number | undefined): number =>
  Math.ceil(Math.max(MIN_PROCESSES, personalShare(used + free), lowestLimit(used, free, limit)));

function memoryLimit(
  { hasColleagues }: SliceRoom,
  used: number,
  free: number,
  limit: number | undefined,
): number {
  const share = Math.min(used + free - LOGIN_MIB, hasColleagues ? personalShare(used + free) : used + free);
  return Math.ceil(Math.max(MIN_MEMORY_MIB, share, lowestLimit(used, free, limit)));
}

/** Writes the limits that differ from those in force. */
function write(group: Cgroup, inForce: GroupLimits, wanted: GroupLimits): void {
  for (const name of Object.keys(wanted) as (keyof GroupLimits)[]) {
    if (wanted[name] === inForce[name]) continue;
    try {
      if (wanted[name] === undefined) group.clearCpu();
      else group.set({ [name]: wanted[name] });
      inForce[name] = wanted[name];
    } catch {
      // The group has grown since it was measured, or the slice is closing. The former limit holds until the next call.
    }
  }
}
