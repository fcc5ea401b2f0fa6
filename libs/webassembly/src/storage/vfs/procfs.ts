/** /proc: what the DRVM's processes and nodes are doing, as files. */
import type { Endpoint } from '@drvs/drvmm-core';
import type { Credentials } from '../../abi/credentials.js';
import { MAX_INODES, MAX_RAM_BYTES } from '../../abi/file-limits.js';
import { noIo, type ProcessIo } from '../../abi/process-io.js';
import { OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY, FILE_REGULAR } from '../../abi/vfs-calls.js';
import { Entries, type Entry, Inode } from './inode.js';
import { zoneTable } from './time-zones.js';

export interface ProcProcess {
  readonly pid: number;
  readonly ppid: number;
  readonly pgid: number;
  readonly sid: number;
  readonly node: string;
  readonly state: string;
  readonly cpuMs: number;
  readonly memoryBytes: number;
  /** Left out where its node has not responded. */
  readonly ipc?: { readonly calls: number; readonly latencyUs: number };
  readonly io?: ProcessIo;
  readonly nice: number;
  readonly isPlaced: boolean;
  readonly credentials: Credentials;
  readonly command: string;
}

export interface ProcNode {
  readonly index: number;
  readonly name: string;
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  readonly usedBytes: number;
  readonly runnable: number;
}

/** Of the DRVM's disk: bytes and files, in use and at most. */
export interface ProcDisk {
  readonly usedBytes: number;
  readonly limitBytes: number;
  readonly files: number;
  /** Of ramfs. */
  readonly ramBytes: number;
}

/** One of the instances of a server: the primary, or a replica. */
export interface ProcInstance {
  readonly server: string;
  readonly node: string;
  /** `home`, the primary, serves everything; a `reader` serves reads; a `copy` is on standby. */
  readonly role: 'home' | 'reader' | 'copy';
  /** The primary's batches that it has not applied yet. */
  readonly lag: number;
  readonly answered: number;
}

export interface ServiceRow {
  readonly name: string;
  readonly endpoint: number;
  readonly restarts: number;
  readonly lastFailure: string;
  readonly asked: number;
}

/** One consistent view of the whole DRVM. */
export interface ProcView {
  readonly processes: readonly ProcProcess[];
  readonly nodes: readonly ProcNode[];
  readonly services: readonly ServiceRow[];
  readonly fleets: readonly ProcInstance[];
  /** SCHED's own state. */
  readonly sched: string;
  /** Since the DRVM's primary started. */
  readonly uptimeMs: number;
  /** The replicas of the files: on how many nodes they should be in all, and what the latest copy has cost. */
  readonly replicas: {
    readonly wanted: number;
    readonly names: readonly string[];
    readonly copied: { readonly sentBytes: number; readonly usedBytes: number } | null;
  };
}

/** A view is used this long: `ps` reads many files, and they should be of one moment. */
const FRESH_MS = 200;
/** Inodes of files that are no file system's; their numbers are beyond those of the tree. */
const FIRST_VIRTUAL = 2 ** 48;
/** Places for the files of one process. */
const FILES_PER_PROCESS = 16;

/** Whether a file is made of what is so at present: it has no place on the disk, and cannot be changed. */
export function isVirtual(inode: Inode): boolean {
  return inode.number >= FIRST_VIRTUAL;
}

/** A generated file; its contents stay fixed while it is open. */
export class TextInode extends Inode {
  readonly bytes: Uint8Array;

  constructor(number: number, text: string, at: number) {
    super(number, FILE_REGULAR, 0o444, 0, '', at);
    this.bytes = Buffer.from(text);
    this.size = this.bytes.length;
    this.links = 1;
  }
}

/** The directory of one process, generated on first use. */
class ProcessDirectory extends Inode {
  #process: ProcProcess;
  #isFilled = false;

  constructor(process: ProcProcess, at: number) {
    super(FIRST_VIRTUAL + process.pid * FILES_PER_PROCESS, FILE_DIRECTORY, 0o555, 0, '', at);
    this.links = 1;
    this.#process = process;
  }

  /** Applies a newer view. */
  update(process: ProcProcess, at: number): void {
    this.#process = process;
    this.#isFilled = false;
    this.accessMs = this.modifiedMs = this.changedMs = at;
  }

  override namesSince(): number {
    if (this.#isFilled) return OK;
    this.#isFilled = true;
    const process = this.#process;
    const texts = {
      status: statusLines(process),
      cmdline: `${process.command.replaceAll(' ', '\0')}\0`,
      node: `${process.node}\n`,
      maps: memoryMap(process),
      io: ioLines(process),
      ipc: `Calls:\t${process.ipc?.calls ?? 0}\nLatency:\t${process.ipc?.latencyUs ?? 0}\n`,
    };
    let { number } = this;
    for (const [name, text] of Object.entries(texts))
      this.entries!.put(name, new TextInode(++number, text, this.modifiedMs));
    return OK;
  }
}

const ZONE_PREFIX = 'zone:';

/** Besides its listed names, /proc has one for each time zone: `zone:Europe:Madrid`. */
class RootEntries extends Entries {
  override get(name: string): Entry | undefined {
    const table = name.startsWith(ZONE_PREFIX)
      ? zoneTable(name.slice(ZONE_PREFIX.length).replaceAll(':', '/'))
      : null;
    if (table === null) return super.get(name);
    return {
      name,
      inode: new TextInode(FIRST_VIRTUAL + FILES_PER_PROCESS - 1, table, 0),
      cookie: 0,
      isGone: false,
    };
  }
}

class ProcRoot extends Inode {
  override readonly entries = new RootEntries();
}

/**
 * The tree below /proc. It is rebuilt from a view of the whole DRVM when it is used and the last view is old;
 * names that stay keep their places in listings.
 */
export class ProcFs {
  readonly root: Inode = new ProcRoot(FIRST_VIRTUAL, FILE_DIRECTORY, 0o555, 0, '', 0);
  /** Requests a view, which arrives through `show`. Set by the primary. */
  whenAsked: () => void = () => {};
  #shownAt = Number.NEGATIVE_INFINITY;
  /** The processes that have begun to read the latest view, and those that wait for the next. */
  #readers = new Set<Endpoint>();
  #awaiting = new Set<Endpoint>();
  #isAsked = false;

  constructor(private readonly now: () => number) {
    this.root.links = 1;
  }

  /** What was open at the former primary: a file with what it read there (base64), or (null) the directory. */
  reopened(text: string | null): Inode {
    return text === null
      ? this.root
      : new TextInode(FIRST_VIRTUAL, Buffer.from(text, 'base64').toString(), 0);
  }

  /** A process that has begun to read a view keeps it; all others get a fresh one. */
  isFreshFor(reader: Endpoint): boolean {
    return this.#readers.has(reader) && this.now() < this.#shownAt + FRESH_MS;
  }

  /** Asks for a new view for `reader`, unless one is on its way. */
  refresh(reader: Endpoint): void {
    this.#awaiting.add(reader);
    if (this.#isAsked) return;
    this.#isAsked = true;
    this.whenAsked();
  }

  /** Forgets all readers and waiters, as on a new primary. */
  forget(): void {
    this.#shownAt = Number.NEGATIVE_INFINITY;
    this.#isAsked = false;
    this.#readers.clear();
    this.#awaiting.clear();
  }

  show(
    { processes, nodes, services, fleets, sched = '', uptimeMs, replicas }: ProcView,
    disk: ProcDisk,
  ): void {
    this.#isAsked = false;
    this.#readers = this.#awaiting;
    this.#awaiting = new Set();
    const now = this.now();
    const entries = this.root.entries!;
    const texts = {
      nodes: nodes.map(nodeLine).join(''),
      uptime: `${(uptimeMs / 1000).toFixed(2)}\n`,
      meminfo: memoryLines(nodes),
      mounts: 'drvs / drvs rw 0 0\nproc /proc proc ro 0 0\nramfs /run ramfs rw 0 0\n',
      statvfs: `/ ${disk.limitBytes} ${disk.usedBytes} ${MAX_INODES} ${disk.files}\n/run ${MAX_RAM_BYTES} ${disk.ramBytes} ${MAX_INODES} ${disk.files}\n`,
      rdisk: replicaLines(replicas),
      services: services.map(serviceLine).join(''),
      fleets: fleets.map(instanceLine).join(''),
      sched,
      processes: processes.map(processLine).join(''),
    };
    let { number } = this.root;
    for (const [name, text] of Object.entries(texts)) entries.put(name, new TextInode(++number, text, now));
    const present = new Set(Object.keys(texts));
    for (const process of processes) {
      const name = String(process.pid);
      present.add(name);
      const known = entries.get(name)?.inode;
      if (known instanceof ProcessDirectory) known.update(process, now);
      else {
        const directory = new ProcessDirectory(process, now);
        directory.parent = this.root;
        entries.add(name, directory);
      }
    }
    if (entries.size > present.size)
      for (const { name } of [...entries.values()]) if (!present.has(name)) entries.remove(name);
    // Those who waited begin to read now, however long this took.
    this.#shownAt = this.now();
  }
}

function statusLines(process: ProcProcess): string {
  const { uid, euid, suid, gid, egid, sgid, groups } = process.credentials;
  const [program = ''] = process.command.split(' ', 1);
  return [
    `Name:\t${program.slice(program.lastIndexOf('/') + 1)}`,
    `State:\t${process.state}`,
    `Pid:\t${process.pid}`,
    `PPid:\t${process.ppid}`,
    `Pgid:\t${process.pgid}`,
    `Sid:\t${process.sid}`,
    `Uid:\t${[uid, euid, suid].join('\t')}`,
    `Gid:\t${[gid, egid, sgid].join('\t')}`,
    `Groups:\t${groups.join(' ')}`,
    `Node:\t${process.node}`,
    `Cpu:\t${Math.round(process.cpuMs)}`,
    `Memory:\t${process.memoryBytes}`,
    `Nice:\t${process.nice}`,
    `Placed:\t${process.isPlaced ? 'yes' : 'no'}`,
    '',
  ].join('\n');
}

const replicaLines = ({ wanted, names, copied }: ProcView['replicas']): string =>
  [
    `wanted ${wanted}`,
    ...names.map((name) => `copy ${name}`),
    ...(copied === null ? [] : [`sent ${copied.sentBytes} ${copied.usedBytes}`]),
    '',
  ].join('\n');

/** A program has one memory, from 0 on. */
const memoryMap = ({ memoryBytes }: ProcProcess): string =>
  memoryBytes === 0
    ? ''
    : `00000000-${memoryBytes.toString(16).padStart(8, '0')} rw-p 00000000 00:00 0 [memory]\n`;

const nodeLine = ({ index, name, cpuMilli, memoryBytes, usedBytes, runnable }: ProcNode): string =>
  `${index} ${name} ${cpuMilli} ${memoryBytes} ${usedBytes} ${runnable}\n`;

const serviceLine = ({ endpoint, name, restarts, lastFailure }: ServiceRow): string =>
  `${endpoint}\t${name}\t${restarts}\t${lastFailure.replace(/\s+/g, ' ')}\n`;

function processLine({
  pid,
  ppid,
  node,
  state,
  nice,
  cpuMs,
  memoryBytes,
  command,
  credentials,
}: ProcProcess): string {
  const words = command.replace(/\s/g, ' ');
  const fields = [pid, ppid, node, state, nice, Math.round(cpuMs), memoryBytes, words, credentials.euid];
  return `${fields.join('\t')}\n`;
}

const instanceLine = ({ server, node, role, lag, answered }: ProcInstance): string =>
  `${server}\t${node}\t${role}\t${lag}\t${answered}\n`;

function memoryLines(nodes: readonly ProcNode[]): string {
  const total = nodes.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  const used = nodes.reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  const kB = (bytes: number) => `${Math.floor(bytes / 1024)} kB`;
  return `MemTotal:\t${kB(total)}\nMemFree:\t${kB(total - used)}\n`;
}

function ioLines({ io = noIo() }: ProcProcess): string {
  const disk = `DiskRead:\t${io.diskRead}\nDiskWritten:\t${io.diskWritten}\n`;
  return `${disk}NetworkReceived:\t${io.networkReceived}\nNetworkSent:\t${io.networkSent}\n`;
}
