/** Stops the processes that go on writing while their DRVM or their person is over a disk limit. */

import { readlinkSync } from 'node:fs';
import { Deadline } from '@drvs/drvmm-core/async';
import { readText } from '../../host/sysfs.js';
import { writeNotice } from './stop-notice.js';
import { Task } from './task.js';

const POLL_MS = 100;
/** The supervisor repeats its request each second. */
const HOLD_MS = 3_000;
/** Enough for logs, a shell's history and a saved notebook. */
const ALLOWANCE_BYTES = 8 * 1_048_576;
/** The init and the login server, which run from a copy (native/main.c). They carry the sessions in which people delete files. */
const OWN_PROGRAM = /^(\/dev\/shm\/#|\/\.drvs\/bin\/)/;

export class DiskBrake {
  /** By host pid, what it had written when the brake came on. */
  #written: Map<number, number> | undefined;
  /** The host pids that it has stopped. They outlast a hold that lapses, or nobody would learn of them and continue them. */
  #braked = new WeakMap<Task, Set<number>>();
  #round = 0;
  #notice: string | undefined;
  #until = new Deadline(0);
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly tasks: () => readonly Task[]) {}

  /** @param round undefined releases it. A higher one stops all processes, as the counters miss `fallocate`. */
  set(round: number | undefined, notice?: string): void {
    this.#notice = notice;
    if (round === undefined) this.#release();
    else this.#hold(round);
  }

  #hold(round: number): void {
    this.#until = new Deadline(HOLD_MS);
    if (this.#written && round > this.#round) this.#stop(() => true);
    this.#round = round;
    this.#written ??= new Map(
      this.tasks().flatMap(({ group }) => group.pids().map((pid) => [pid, writtenBytesOf(pid)])),
    );
    this.#timer ??= setInterval(() => this.#poll(), POLL_MS).unref();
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
    clearInterval(this.#timer);
    [this.#timer, this.#written] = [undefined, undefined];
  }

  #poll(): void {
    if (this.#until.hasPassed) this.#stopWatching();
    else this.#stop((pid) => writtenBytesOf(pid) - (this.#written!.get(pid) ?? 0) > ALLOWANCE_BYTES);
  }

  #stop(isWriter: (pid: number) => boolean): void {
    for (const task of this.tasks().filter(({ wasStarted }) => wasStarted)) {
      let notice = this.#notice;
      for (const pid of task.group.pids().filter(isWriter)) {
        try {
          if (isNeededToDelete(pid)) continue;
          process.kill(pid, 'SIGSTOP');
          if (notice && !this.#braked.get(task)?.has(pid) && writeNotice(pid, notice)) notice = undefined;
          this.#braked.set(task, (this.#braked.get(task) ?? new Set()).add(pid));
        } catch {
          // It has exited meanwhile.
        }
      }
    }
  }
}

/** With that of the children that it has reaped, so a loop of short writers counts too. */
const writtenBytesOf = (pid: number): number =>
  Number(/^write_bytes: (\d+)/m.exec(readText(`/proc/${pid}/io`) ?? '')?.[1] ?? 0);

function isNeededToDelete(pid: number): boolean {
  const [, name, fields = ''] = /\((.*)\) (.*)/s.exec(readText(`/proc/${pid}/stat`) ?? '') ?? [];
  const [, , , session, terminal] = fields.split(' ').map(Number);
  const isLoginShell = session === pid && terminal !== 0 && /sh$/.test(name ?? '');
  return isLoginShell || name === 'rm' || OWN_PROGRAM.test(readlinkSync(`/proc/${pid}/exe`));
}
