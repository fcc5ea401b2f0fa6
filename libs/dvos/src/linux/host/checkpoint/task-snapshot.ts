/**
 * What the kernel shows of a stopped task, read in the same way from the saved copy and from the restored one. Pids and ids are the
 * task's own. Only fields with a stable meaning are read, as the two copies may run on different kernels.
 * snapshot-comparison.ts lists what may differ.
 */
import { constants, readdirSync, readFileSync, readlinkSync, statfsSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { setImmediate as yieldTurn } from 'node:timers/promises';
import { z } from 'zod';
import { ContainerViews } from '../containers/container-mounts.js';
import { heldLocks } from './file-locks.js';
import { isDeletedTarget, isPrivate, TMPFS_MAGIC } from './open-files.js';
import { fieldOf } from './proc-fields.js';

const { O_WRONLY, O_RDWR, O_APPEND, O_NONBLOCK, O_SYNC, O_DIRECT } = constants;
const [O_ASYNC, O_CLOEXEC, O_PATH] = [0o20000, 0o2000000, 0o10000000];
/** The other flags matter only while a file is being opened. */
const LASTING_FLAGS =
  O_WRONLY | O_RDWR | O_APPEND | O_NONBLOCK | O_SYNC | O_DIRECT | O_ASYNC | O_CLOEXEC | O_PATH;
const EPOLL_ERROR_AND_HANG_UP = 0x18n;
/** A restored watch lacks this flag, and so also reports events of files that were deleted while open. */
const IN_EXCL_UNLINK = 0x400_0000n;
const CREDENTIALS = ['CapInh', 'CapPrm', 'CapEff', 'CapBnd', 'CapAmb', 'NoNewPrivs', 'Seccomp'];
/** The other limits are capped by those of the node. */
const LIMITS = /^Max (?:cpu time|file size|data size|stack size|core file size|address space) +(\S+)/gm;
/** Positions in /proc/PID/stat, counted from the state. */
const STAT = { state: 0, terminal: 4, foreground: 5, policy: 38, exitStatus: 49 };
/** The lines of fdinfo that describe eventfds, signalfds, timerfds, epoll sets, inotify watches and terminals. */
const DETAILS =
  /^(eventfd-count:.*|eventfd-semaphore: 1|sigmask:.*|clockid:.*|it_interval:.*|tty-index:.*|tfd:.* data: +\w+)|^inotify (wd:\w+) .*? mask:(\w+)/gm;
const MAPPING = /^(\w+)-(\w+) (\S+) (\w+) (\S+ \d+) *(.*)$/gm;
export const DELETED_FILE = 'a deleted file';
const KERNEL_MAPPING = /^\[(vdso|vvar|vsyscall|uprobes)/;
/** Reading is synchronous, since /proc of a stopped task never blocks. The agent's other work gets a turn this often. */
const TURN_MS = 20;

const ProcessSnapshot = z.object({
  pid: z.int(),
  name: z.string(),
  /** Each must be equal. Names and values appear in the reason that the user gets. */
  facts: z.record(z.string(), z.string()),
  /** Signals that it does not ignore. */
  pending: z.array(z.int()),
  /** Start, end, and what is mapped there. Neighbours that continue each other are merged. */
  mappings: z.array(z.tuple([z.number(), z.number(), z.string()])),
});
export type ProcessSnapshot = z.infer<typeof ProcessSnapshot>;

export const TaskSnapshot = z.object({
  /** Raise it with any change to what is read, except a new fact in MAY_APPEAR. Snapshots of different versions are not compared. */
  version: z.literal(1),
  /** From CRIU's plugin (native/host/kernel-facts.c). */
  facts: z.record(z.string(), z.string()),
  processes: z.array(ProcessSnapshot),
  locks: z.array(z.string()),
  /** The highest inode number of its open files in `/tmp` and `/dev/shm`. Unused, but release 0.5.0 takes a snapshot without it for damaged. */
  maxOpenInode: z.int(),
  /** The same of the deleted ones, except on a scratch disk. */
  maxDeletedInode: z.int().optional(),
});
export type TaskSnapshot = z.infer<typeof TaskSnapshot>;

const read = (path: string): string => readFileSync(path, 'utf8');
export const innerPid = (status: string, name = 'NSpid'): number =>
  Number(fieldOf(status, name).split('\t').at(-1));
const statOf = (folder: string): string[] =>
  read(`${folder}/stat`)
    .replace(/^.*\) /s, '')
    .trim()
    .split(' ');

export const hostPidsOf = (facts: Record<string, string>): number[] =>
  facts['#processes']?.split(' ').map(Number) ?? [];

/** @param pluginFacts of the step that holds the task */
export async function takeSnapshot(pluginFacts: Record<string, string>): Promise<TaskSnapshot> {
  const facts = Object.fromEntries(Object.entries(pluginFacts).filter(([name]) => !name.startsWith('#')));
  const reader = new SnapshotReader(hostPidsOf(pluginFacts));
  return {
    version: 1,
    facts,
    processes: await reader.readAll(),
    locks: reader.locks,
    maxOpenInode: reader.maxOpenInode,
    maxDeletedInode: reader.maxDeletedInode,
  };
}

class SnapshotReader {
  readonly locks: string[] = [];
  maxOpenInode = 0;
  maxDeletedInode = 0;
  /** By the host's pid. */
  readonly #statuses: Map<number, string>;
  /** The task's own process groups, by their numbers on the host. */
  readonly #groups = new Map<number, number>();
  /** Pipes, sockets and mapped files may get new inodes, so each is named after the first place that has it. */
  readonly #firstHolders = new Map<string, string>();
  readonly #views = new ContainerViews();
  readonly #firstId: number;
  #turnEndsMs = performance.now() + TURN_MS;

  constructor(hostPids: readonly number[]) {
    this.#statuses = new Map(hostPids.map((pid) => [pid, read(`/proc/${pid}/status`)]));
    for (const status of this.#statuses.values())
      this.#groups.set(Number.parseInt(fieldOf(status, 'NSpgid'), 10), innerPid(status, 'NSpgid'));
    this.#firstId = Number(read(`/proc/${hostPids[0]}/uid_map`).trim().split(/\s+/)[1]);
  }

  async readAll(): Promise<ProcessSnapshot[]> {
    const all = [...this.#statuses].map(([hostPid, status]) => ({ hostPid, status, pid: innerPid(status) }));
    const processes: ProcessSnapshot[] = [];
    for (const { hostPid, pid, status } of all.sort((a, b) => a.pid - b.pid))
      processes.push(await this.#process(`/proc/${hostPid}`, pid, status));
    return processes;
  }

  async #process(folder: string, pid: number, status: string): Promise<ProcessSnapshot> {
    const stat = statOf(folder);
    const facts: Record<string, string> = {
      parent: String(innerPid(this.#statuses.get(Number(fieldOf(status, 'PPid'))) ?? '')),
      'process group': String(innerPid(status, 'NSpgid')),
      session: String(innerPid(status, 'NSsid')),
    };
    const name = fieldOf(status, 'Name');
    if (stat[STAT.state] === 'Z') {
      facts['exit status'] = String(Number(stat[STAT.exitStatus]) & ~0x80);
      facts.owner = this.#ids(status, ['Uid', 'Gid']).join(' ');
      return { pid, name, facts, pending: [], mappings: [] };
    }
    Object.assign(facts, {
      'working directory': nameOf(readlinkSync(`${folder}/cwd`)),
      umask: fieldOf(status, 'Umask'),
      'signal handlers': `caught ${fieldOf(status, 'SigCgt')}, ignored ${fieldOf(status, 'SigIgn')}`,
      limits: [...read(`${folder}/limits`).matchAll(LIMITS)].map(([, soft]) => soft).join(' '),
      ...timersOf(folder),
    });
    if (stat[STAT.terminal] !== '0') facts['controlling terminal'] = stat[STAT.terminal]!;
    const foreground = this.#groups.get(Number(stat[STAT.foreground]));
    if (foreground !== undefined) facts['foreground group'] = String(foreground);
    let pending = BigInt(`0x${fieldOf(status, 'ShdPnd')}`);
    for (const thread of readdirSync(`${folder}/task`)) {
      const isLeader = folder.endsWith(`/${thread}`);
      const own = isLeader ? status : read(`${folder}/task/${thread}/status`);
      pending |= BigInt(`0x${fieldOf(own, 'SigPnd')}`);
      Object.assign(facts, this.#thread(own, isLeader ? stat : statOf(`${folder}/task/${thread}`)));
      await this.#shareTurn();
    }
    for (const fd of readdirSync(`${folder}/fd`)) {
      facts[`descriptor ${fd}`] = this.#descriptor(folder, pid, fd);
      await this.#shareTurn();
    }
    pending &= ~BigInt(`0x${fieldOf(status, 'SigIgn')}`);
    const signals = [...pending.toString(2)].reverse().flatMap((bit, at) => (bit === '1' ? at + 1 : []));
    return {
      pid,
      name,
      facts,
      pending: signals,
      mappings: mappingsOf(read(`${folder}/maps`), pid, this.#firstHolders),
    };
  }

  #ids(status: string, names: readonly string[]): number[][] {
    return names.map((name) =>
      (fieldOf(status, name).match(/\d+/g) ?? []).map((id) => Number(id) - this.#firstId),
    );
  }

  #thread(status: string, stat: readonly string[]): Record<string, string> {
    const thread = `thread ${innerPid(status)}`;
    const ids = this.#ids(status, ['Uid', 'Gid', 'Groups']);
    const privileges = CREDENTIALS.map((name) => fieldOf(status, name).replace(/^0+\B/, ''));
    return {
      [thread]: `${fieldOf(status, 'Name')}, policy ${stat[STAT.policy]}`,
      [`credentials of ${thread}`]: [...ids, ...privileges].join(' '),
      [`blocked signals of ${thread}`]: fieldOf(status, 'SigBlk'),
    };
  }

  #descriptor(folder: string, pid: number, fd: string): string {
    const info = read(`${folder}/fdinfo/${fd}`);
    const [hostPid, mountId] = [Number(basename(folder)), Number(fieldOf(info, 'mnt_id'))];
    const target = this.#views.pathOf(hostPid, readlinkSync(`${folder}/fd/${fd}`), mountId);
    this.locks.push(...heldLocks(pid, fd, info));
    const kind = /^(pipe|socket):/.exec(target)?.[1];
    if (kind && !this.#firstHolders.has(target)) this.#firstHolders.set(target, `${kind} ${pid}/${fd}`);
    // CRIU has replaced the status flags of the source's terminals by now. The plugin has read them before.
    // A terminal that TIOCGPTPEER has opened with O_CLOEXEC shows that flag on every descriptor.
    const compared = /^\/dev\/pt/.test(target) ? O_WRONLY | O_RDWR | O_PATH : LASTING_FLAGS;
    const parts = [
      this.#firstHolders.get(target) ?? nameOf(target),
      `flags ${(Number.parseInt(fieldOf(info, 'flags'), 8) & compared).toString(8)}`,
    ];
    if (target.startsWith('/')) parts.push(`offset ${fieldOf(info, 'pos')}`);
    if (isPrivate(target) && !isDeletedTarget(target)) parts.push(...this.#identity(`${folder}/fd/${fd}`));
    else if (isPrivate(target) && !target.startsWith('/memfd:')) this.#noteDeleted(`${folder}/fd/${fd}`);
    const details = [...withEpollErrors(info).matchAll(DETAILS)].map(
      ([, line, watch, mask]) =>
        line ?? `${watch} mask:${(BigInt(`0x${mask}`) & ~IN_EXCL_UNLINK).toString(16)}`,
    );
    return [...parts, ...details.sort()].join(', ').replace(/\s+/g, ' ');
  }

  /** Of a file on a tmpfs, which cannot block. file-identity.ts checks those on file servers. */
  #identity(link: string): string[] {
    const status = statSync(link);
    if (!status.isFile() && !status.isDirectory()) return [];
    this.maxOpenInode = Math.max(this.maxOpenInode, status.ino);
    return [`inode ${status.ino}`, ...(status.isFile() ? [`${status.size} bytes`] : [])];
  }

  #noteDeleted(link: string): void {
    if (statfsSync(link).type === TMPFS_MAGIC)
      this.maxDeletedInode = Math.max(this.maxDeletedInode, statSync(link).ino);
  }

  async #shareTurn(): Promise<void> {
    if (performance.now() < this.#turnEndsMs) return;
    await yieldTurn();
    this.#turnEndsMs = performance.now() + TURN_MS;
  }
}

/** A deleted file is restored under another name. A file in /proc looks deleted only in some states of its process. */
function nameOf(target: string): string {
  if (target.startsWith('/proc/')) return target.replace(' (deleted)', '');
  return isDeletedTarget(target) ? DELETED_FILE : target;
}

/** A one-shot entry of an epoll set that has fired lacks these events, which the kernel adds to any new entry. */
const withEpollErrors = (info: string): string =>
  info.replace(
    /events: +(\w+)/g,
    (_, events) => `events: ${(BigInt(`0x${events}`) | EPOLL_ERROR_AND_HANG_UP).toString(16)}`,
  );

function timersOf(folder: string): Record<string, string> {
  const timers = read(`${folder}/timers`).matchAll(
    /^ID: (\d+)\nsignal: (\d+).*\nnotify: (\w+).*\nClockID: (.*)/gm,
  );
  return Object.fromEntries(
    [...timers].map(([, id, signal, kind, clock]) => [`timer ${id}`, `${kind} ${signal}, clock ${clock}`]),
  );
}

/**
 * Paths are left out, because CRIU maps a file with several hard links under one of them.
 * @param maps the contents of /proc/PID/maps
 */
export function mappingsOf(
  maps: string,
  pid: number,
  firstHolders: Map<string, string>,
): ProcessSnapshot['mappings'] {
  const mappings: ProcessSnapshot['mappings'] = [];
  for (const [, from, to, access, offset, inode, path] of maps.matchAll(MAPPING)) {
    if (KERNEL_MAPPING.test(path!)) continue;
    const [start, end] = [Number.parseInt(from!, 16), Number.parseInt(to!, 16)];
    // A System V segment shows its id in place of an inode.
    const file = `${inode} ${path!.startsWith('/SYSV')}`;
    const isFile = path!.startsWith('/') && path !== '/dev/zero';
    if (isFile && !firstHolders.has(file)) firstHolders.set(file, `file ${pid}/${from}`);
    const base = (start - Number.parseInt(offset!, 16)).toString(16);
    const contents = isFile ? `${access} ${firstHolders.get(file)} based at ${base}` : access!;
    const last = mappings.at(-1);
    if (last?.[1] === start && last[2] === contents) last[1] = end;
    else mappings.push([start, end, contents]);
  }
  return mappings;
}
