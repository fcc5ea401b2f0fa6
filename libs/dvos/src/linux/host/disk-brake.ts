/** Stops the processes that go on writing while their DRVM or their person is over a disk limit. */

import { readdirSync, readlinkSync } from 'node:fs';
import { valueOr } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { readText } from '../../host/sysfs.js';
import { writeNotice } from './stop-notice.js';
import { Task } from './task.js';

/** The shorter one applies while processes write. */
const POLL_MS = { busy: 20, quiet: 100 };
/** The supervisor repeats its request each second. */
const HOLD_MS = 3_000;
/** Enough for logs, a shell's history and a saved notebook. */
const ALLOWANCE_BYTES = 8 * 1_048_576;
/**
 * A task that writes this much so many times over is stopped whole, as it starts one writer after another.
 * One fast writer counts once, however much it has written before it was stopped.
 */
const STRIKES = { bytes: 32 * 1_048_576, max: 4 };
/** SIGSTOP waits for the end of a `write`, which may have 2 GiB. A process that writes this much after it is in such a call. */
const LONG_WRITE_BYTES = 32 * 1_048_576;
const KILL_NOTICE = 'drvs: the process was killed, because its write would have filled the storage pool';
/** From this round on, shells and `rm` are stopped too. A new login still gets a shell. */
const LAST_ROUND = 2;
/** The init and the login server, which run from a copy (native/main.c). They carry the sessions in which people delete files. */
const OWN_PROGRAM = /^(\/dev\/shm\/#|\/\.drvs\/bin\/)/;

/** What a task has written under the brake. */
interface Tally {
  /** By host pid, at the last poll. */
  counters: Map<number, number>;
  /** By host pid, what a process has written since it was last seen to be stopped. */
  overruns: Map<number, number>;
  /** Since the last strike. */
  bytes: number;
  strikes: number;
}

export class DiskBrake {
  /** By host pid, what it had written when the brake came on. */
  #written: Map<number, number> | undefined;
  /** The host pids that it has stopped. They outlast a hold that lapses, or nobody would learn of them and continue them. */
  #braked = new WeakMap<Task, Set<number>>();
  #tallies = new WeakMap<Task, Tally>();
  /** What the tasks may still write together before any is stopped. */
  #graceBytes = 0;
  /** What stopped processes may still add to the pool. */
  #roomBytes = Number.POSITIVE_INFINITY;
  #isOverrun = false;
  #round = 0;
  #notice: string | undefined;
  #until = new Deadline(0);
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly tasks: () => readonly Task[]) {}

  /** @param round undefined releases it. A higher one stops all processes, as some file systems do not feed the counters. */
  set(round: number | undefined, notice?: string, graceBytes = 0): void {
    this.#notice = notice;
    if (round === undefined) this.#release();
    else this.#hold(round, graceBytes);
  }

  /** While stopped processes write, the primary's reading of the pool is older than this brake's own count. */
  setRoom(bytes = Number.POSITIVE_INFINITY): void {
    this.#roomBytes = this.#isOverrun ? Math.min(this.#roomBytes, bytes) : bytes;
  }

  #hold(round: number, graceBytes: number): void {
    this.#until = new Deadline(HOLD_MS);
    if (this.#written && round > this.#round)
      for (const task of this.#startedTasks()) this.#stop(task, task.group.pids(), round < LAST_ROUND);
    this.#round = round;
    this.#graceBytes = this.#written ? Math.min(this.#graceBytes, graceBytes) : graceBytes;
    if (this.#written) return;
    const tallies = this.tasks().map((task) => [task, tallyOf(countersOf(task))] as const);
    this.#tallies = new WeakMap(tallies);
    this.#written = new Map(tallies.flatMap(([, { counters }]) => [...counters]));
    this.#pollAfter(POLL_MS.busy);
  }

  /** False again once those processes have been killed. */
  hasStopped(task: Task): boolean {
    const stopped = this.#braked.get(task);
    return stopped !== undefined && task.group.pids().some((pid) => stopped.has(pid));
  }

  /** The primary continues the tasks that it was told of, wherever they have moved. The last report may not have reached it. */
  #release(): void {
    this.#stopWatching();
    for (const task of this.tasks().filter((each) => this.#braked.has(each))) {
      for (const pid of task.group.pids().filter((each) => this.#braked.get(task)!.has(each))) {
        try {
          process.kill(pid, 'SIGCONT');
        } catch {
          // It has exited meanwhile.
        }
      }
    }
    this.#braked = new WeakMap();
  }

  #stopWatching(): void {
    clearTimeout(this.#timer);
    [this.#timer, this.#written, this.#isOverrun] = [undefined, undefined, false];
  }

  #pollAfter(delayMs: number): void {
    this.#timer = setTimeout(
      () => (this.#until.hasPassed ? this.#stopWatching() : this.#poll()),
      delayMs,
    ).unref();
  }

  #poll(): void {
    const isWriter = ([pid, bytes]: [number, number]): boolean =>
      bytes - (this.#written!.get(pid) ?? 0) > ALLOWANCE_BYTES;
    let isBusy = false;
    this.#isOverrun = false;
    for (const task of this.#startedTasks()) {
      const tally = this.#tallies.getOrInsertComputed(task, () => tallyOf(new Map()));
      const before = tally.counters;
      const bytes = this.#advance(task, tally);
      this.#endLongWrites(task, tally, before);
      isBusy ||= bytes > ALLOWANCE_BYTES / 8;
      this.#graceBytes -= bytes;
      if (this.#graceBytes > 0) continue;
      const writers = [...tally.counters].filter(isWriter).map(([pid]) => pid);
      if (isStruckOut(tally, bytes)) this.#stop(task, task.group.pids(), false);
      else this.#stop(task, writers, true);
    }
    this.#pollAfter(isBusy || this.#isOverrun ? POLL_MS.busy : POLL_MS.quiet);
  }

  /** @returns what the task has written since the last poll, without the last writes of stopped processes */
  #advance(task: Task, tally: Tally): number {
    const [before, now] = [tally.counters, countersOf(task)];
    tally.counters = now;
    let bytes = 0;
    for (const [pid, count] of now)
      if (!this.#braked.get(task)?.has(pid)) bytes += count - (before.get(pid) ?? 0);
    // Its parent has inherited the count of a process that has ended.
    for (const [pid, count] of before) if (!now.has(pid)) bytes -= count;
    return Math.max(0, bytes);
  }

  /** Only SIGKILL interrupts a write. It is sent when the DRVM has no more room in the pool, and the write goes on. */
  #endLongWrites(task: Task, { counters, overruns }: Tally, before: Tally['counters']): void {
    for (const pid of this.#braked.get(task) ?? []) {
      const bytes = (counters.get(pid) ?? 0) - (before.get(pid) ?? Number.POSITIVE_INFINITY);
      if (bytes <= 0 && !overruns.has(pid)) continue;
      this.#roomBytes -= Math.max(0, bytes);
      overruns.set(pid, (overruns.get(pid) ?? 0) + Math.max(0, bytes));
      if (!counters.has(pid) || isStopped(pid)) overruns.delete(pid);
      else this.#isOverrun = true;
      if (this.#roomBytes > 0 || (overruns.get(pid) ?? 0) < LONG_WRITE_BYTES) continue;
      overruns.delete(pid);
      writeNotice(pid, KILL_NOTICE);
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // It has exited meanwhile.
      }
    }
  }

  #startedTasks(): Task[] {
    return this.tasks().filter(({ wasStarted }) => wasStarted);
  }

  #stop(task: Task, pids: readonly number[], sparesShells: boolean): void {
    let notice = this.#notice;
    for (const pid of pids) {
      try {
        if ((sparesShells && isNeededToDelete(pid)) || OWN_PROGRAM.test(readlinkSync(`/proc/${pid}/exe`)))
          continue;
        process.kill(pid, 'SIGSTOP');
        if (notice && !this.#braked.get(task)?.has(pid) && writeNotice(pid, notice)) notice = undefined;
        this.#braked.set(task, (this.#braked.get(task) ?? new Set()).add(pid));
      } catch {
        // It has exited meanwhile.
      }
    }
  }
}

const tallyOf = (counters: Map<number, number>): Tally => ({
  counters,
  overruns: new Map(),
  bytes: 0,
  strikes: 0,
});

const countersOf = ({ group }: Task): Map<number, number> =>
  new Map(group.pids().map((pid) => [pid, writtenBytesOf(pid)]));

function isStruckOut(tally: Tally, bytes: number): boolean {
  tally.bytes += bytes;
  if (tally.bytes < STRIKES.bytes) return false;
  tally.bytes = 0;
  return ++tally.strikes % STRIKES.max === 0;
}

/** With that of the children that it has reaped, so a loop of short writers counts too. */
const writtenBytesOf = (pid: number): number =>
  Number(/^write_bytes: (\d+)/m.exec(readText(`/proc/${pid}/io`) ?? '')?.[1] ?? 0);

/** Its other threads stop at once, while one of them still writes. */
const isStopped = (pid: number): boolean =>
  valueOr(() => readdirSync(`/proc/${pid}/task`), []).every((thread) =>
    /\) [TtZX] [^)]*$/.test(readText(`/proc/${pid}/task/${thread}/stat`) ?? ') X '),
  );

function isNeededToDelete(pid: number): boolean {
  const [, name, fields = ''] = /\((.*)\) (.*)/s.exec(readText(`/proc/${pid}/stat`) ?? '') ?? [];
  const [, , , session, terminal] = fields.split(' ').map(Number);
  const isLoginShell = session === pid && terminal !== 0 && /sh$/.test(name ?? '');
  return isLoginShell || name === 'rm';
}
