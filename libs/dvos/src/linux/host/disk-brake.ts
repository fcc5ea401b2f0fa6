/** Stops the processes that go on writing while their DRVM is over its disk limit.  */

import { readlinkSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Deadline } from '@drvs/drvmm-core/async';
import { hostMounts, isLocalFileSystem, mountOf } from '../../host/mount-table.js';
import { readText } from '../../host/sysfs.js';
import { distinctFiles } from './checkpoint/file-identity.js';
import { isInHome, openFilesOf } from './checkpoint/open-files.js';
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
  #until = new Deadline(0);
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly tasks: () => readonly Task[]) {}

  /** @param round undefined releases it. A higher one stops all processes, as the counters miss `fallocate`. */
  set(round: number | undefined): void {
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

  hasStopped(task: Task): boolean {
    return this.#braked.has(task);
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
      for (const pid of task.group.pids().filter(isWriter)) {
        try {
          if (isNeededToDelete(pid)) continue;
          process.kill(pid, 'SIGSTOP');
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

/** NFS gives such files a name until they are closed, and a request to its server could hang. */
export async function deletedFilesOf(
  tasks: readonly Task[],
  poolFolder: string,
): Promise<{ inode: string; bytes: number }[]> {
  if (!isLocalFileSystem(mountOf(hostMounts(), poolFolder)?.type ?? '')) return [];
  const open = await openFilesOf(tasks.flatMap(({ group }) => group.pids()));
  const deleted = distinctFiles(open.filter((file) => file.isDeleted && isInHome(file)));
  const statuses = await Promise.all(deleted.map(({ link }) => stat(link).catch(() => null)));
  return statuses.flatMap((status) =>
    status?.nlink === 0 ? { inode: String(status.ino), bytes: status.blocks * 512 } : [],
  );
}
