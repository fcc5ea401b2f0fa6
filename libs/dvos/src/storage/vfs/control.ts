import { type Attach, DrvsError, type FileStat, type TreeEntry } from '@drvs/contracts';
import {
  type DeviceContacts,
  type DeviceMoveProgress,
  type Endpoint,
  type Message,
  statusName,
} from '@drvs/drvmm-core';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import { OPEN_MAX, PREOPEN_MAX, RAM_MAX_BYTES } from '../../abi/file-limits.js';
import { EBUSY, EINVAL, EIO, ENOENT, ENOSPC, ENOTDIR, OK } from '../../abi/statuses.js';
import {
  FILE_BLOCK_DEVICE,
  FILE_CHARACTER_DEVICE,
  FILE_DIRECTORY,
  FILE_REGULAR,
  FILE_SYMLINK,
  RIGHT,
  RIGHTS_DEVICE,
  RIGHTS_DIRECTORY,
  RIGHTS_FILE,
} from '../../abi/vfs-calls.js';
import { type ImportStep, importStep } from '../backup/tree-import.js';
import type { ExtentChange } from '../extents/extent-store.js';
import { isAttached } from './attached-devices.js';
import type { AttachmentsView, ClientEvent } from './attachments.js';
import { damagedFile } from './damage.js';
import {
  DEVICE_CLOCK,
  DEVICE_FULL,
  DEVICE_NULL,
  DEVICE_RANDOM,
  DEVICE_REDIRECTED,
  DEVICE_TTY,
  DEVICE_ZERO,
  FIRST_TERMINAL_DEVICE,
} from './device-numbers.js';
import { type Descriptor, Filp, ProcessFiles } from './filedes.js';
import { anonymousDevice, packVfs, type VfsHandover } from './handover.js';
import { ImportedInode } from './host-folders.js';
import { type DescriptorPair, inherit } from './inherit.js';
import { AWAITS_NAMES, type Inode } from './inode.js';
import { move, removeDirectory, removeFile, resize } from './link.js';
import { decodePath, FOLLOW, KEEP_LAST, UNCONFINED } from './path.js';
import type { ProcView } from './procfs.js';
import { isVirtual, TextInode } from './procfs.js';
import { type ProgramFile, programFor, programIn, SCRIPTS_MOST, scriptOf } from './program-file.js';
import { isPosition, readContent, writeAt } from './read-write.js';
import { answerRead } from './reads.js';
import { scriptLine } from './script.js';
import { emptyDirectory, hasSnapshots, isFrozen, sweepSnapshots, takeSnapshot } from './snapshots.js';
import type { VfsState } from './state.js';
import { FIRST_TERMINAL_LINE } from './terminal-files.js';

export interface AttachOptions {
  /** A file of the DRVM, or null: standard input is empty then. */
  stdinPath: string | null;
  /** Opened to the process from descriptor 3 on: `path` in the DRVM, `as` the name the process knows. */
  directories: readonly { path: string; as: string }[];
  /**
   * Its TTY line. Standard output and standard error go to that; of a terminal (from FIRST_TERMINAL_LINE on) standard input
   * comes, too.
   */
  ttyId: number;
  /** The client that is attached to the line, if any. */
  client?: Attach;
  /** It is going to be replicated: a device of a host is refused. */
  isReplicated?: boolean;
}

/** One `readFile` at most; more is read in several calls. */
export const READ_FILE_MAX_BYTES = 1_048_576;
const MODE_MASK = 0o7777;
const SYSTEM_DIRECTORIES = ['/bin', '/dev', '/home', '/proc', '/run', '/tmp'];
/** Where everybody may make shared memory objects. */
const SHARED_MEMORY = '/dev/shm';
const SYSTEM_DEVICES = [
  ['/dev/null', DEVICE_NULL],
  ['/dev/zero', DEVICE_ZERO],
  ['/dev/random', DEVICE_RANDOM],
  ['/dev/urandom', DEVICE_RANDOM],
  ['/dev/tty', DEVICE_TTY],
  ['/dev/console', DEVICE_TTY],
  ['/dev/full', DEVICE_FULL],
  ['/dev/clock', DEVICE_CLOCK],
] as const;
/** Where devices of hosts are: /dev/host/NODE/NAME. */
const ATTACHED_DIRECTORY = '/dev/host';
const encoder = new TextEncoder();

/**
 * The way into VFS for its neighbours in the home container: PM (processes come, fork and go) and the DRVM's
 * administration (files by absolute path). Paths start at the root of the DRVM and may follow any link.
 * What fails throws DrvsError.
 */
export class VfsControl {
  readonly #vfs: VfsState;

  constructor(vfs: VfsState) {
    this.#vfs = vfs;
  }

  /** As `answerRead` of reads.ts. */
  answerRead(message: Message, data: Uint8Array): Uint8Array | null {
    return answerRead(this.#vfs, message, data);
  }

  // --- processes ---

  /**
   * Gives a new process its descriptors: 0 the file at `stdinPath` or nothing, 1 and 2 its TTY line, then the
   * directories. @throws NotFound or InvalidInput when one of the paths is not there or not a directory.
   */
  attach(endpoint: Endpoint, { stdinPath, directories, ttyId, client, isReplicated }: AttachOptions): void {
    if (directories.length > PREOPEN_MAX) {
      throw new DrvsError(
        'InvalidInput',
        `${directories.length} directories; at most ${PREOPEN_MAX} can be opened`,
      );
    }
    const opened = directories.map(({ path, as }) => ({ inode: this.#directory(path), as }));
    const stdin = stdinPath === null ? null : this.#file(stdinPath);
    if (isReplicated && stdin !== null && isAttached(stdin.device))
      throw new DrvsError(
        'InvalidInput',
        `a replicated process cannot read ${stdinPath}, which is a device of a host`,
        {
          field: 'replicate',
          hint: 'Copy the data into a file first, or run the program without `--replicate`.',
        },
      );
    if (stdin !== null && isAttached(stdin.device)) {
      this.#check(this.#vfs.attached.refusal(stdin.device), stdinPath!, 'opened');
    }
    this.detach(endpoint);
    const process = new ProcessFiles(endpoint, ttyId, this.#vfs.descriptorRoom);
    const install = (filp: Filp, rights: number, inheriting = 0, name: Uint8Array | null = null): void => {
      this.#vfs.install(process, { filp, rights, inheriting, preopenName: name, closesAtExec: false });
    };
    const writable = RIGHT.FD_WRITE | RIGHT.FD_DATASYNC | RIGHT.FD_ALLOCATE | RIGHT.FD_FILESTAT_SET_SIZE;
    if (ttyId >= FIRST_TERMINAL_LINE) {
      const terminal = anonymousDevice(FIRST_TERMINAL_DEVICE + ttyId - FIRST_TERMINAL_LINE);
      const filp = new Filp(terminal, 0, ttyId * 2);
      for (const _stream of ['input', 'output', 'error']) install(filp, RIGHTS_DEVICE);
    } else {
      const onLine = (stream: Attach['terminals'][number]): Filp => {
        const device = client?.terminals.includes(stream) === false ? DEVICE_REDIRECTED : DEVICE_TTY;
        return new Filp(anonymousDevice(device), 0, ttyId * 2 + (stream === 'stdout' ? 0 : 1));
      };
      if (client) this.#vfs.attachments.open(ttyId, client.stdin);
      install(
        client && !stdin ? onLine('stdin') : new Filp(stdin ?? anonymousDevice(DEVICE_NULL), 0),
        (stdin && stdin.kind === FILE_REGULAR ? RIGHTS_FILE : RIGHTS_DEVICE) & ~writable,
      );
      for (const stream of ['stdout', 'stderr'] as const) {
        install(onLine(stream), RIGHTS_DEVICE & ~RIGHT.FD_READ);
      }
    }
    for (const { inode, as } of opened) {
      install(new Filp(inode, 0), RIGHTS_DIRECTORY, RIGHTS_DIRECTORY | RIGHTS_FILE, encoder.encode(as));
    }
    this.#vfs.processes.set(endpoint, process);
  }

  /** Whether `fork` would succeed. */
  mayFork(parent: Endpoint): boolean {
    return this.#vfs.processes.get(parent)?.mayPassOn() ?? false;
  }

  /** The child gets its parent's descriptors: the same open files, so that they share positions. */
  fork(parent: Endpoint, child: Endpoint): void {
    const from = this.#vfs.processes.get(parent);
    if (!from) throw new DrvsError('NotFound', `process ${parent} has no open files`);
    if (!from.mayPassOn())
      throw new DrvsError('InsufficientResources', `the DRVM has no room for ${from.count} more open files`);
    const process = new ProcessFiles(child, from.line, this.#vfs.descriptorRoom);
    from.copyTo(process);
    this.#vfs.processes.set(child, process);
  }

  /** What a process spawns gets descriptors of it (inherit.ts). @returns OK, or a negative status */
  inherit(parent: Endpoint, child: Endpoint, pairs: readonly DescriptorPair[] | null): number {
    return inherit(this.#vfs, parent, child, pairs);
  }

  /** The process may have so many descriptors at a time; those above stay. */
  limitFiles(endpoint: Endpoint, most: number): void {
    const process = this.#vfs.processes.get(endpoint);
    if (process) process.most = Math.min(most, OPEN_MAX);
  }

  /** From now on the process is refused what a recovery could not give it again. */
  setReplicated(endpoint: Endpoint): void {
    const process = this.#vfs.processes.get(endpoint);
    if (process) process.isReplicated = true;
  }

  /** Undefined when VFS does not know the process. */
  credentialsOf(endpoint: Endpoint): Credentials | undefined {
    return this.#vfs.processes.get(endpoint)?.credentials;
  }

  /** The process is of another user or other groups. */
  setCredentials(endpoint: Endpoint, credentials: Credentials): void {
    const process = this.#vfs.processes.get(endpoint);
    if (process) process.credentials = credentials;
  }

  /** The process goes on as another program, which does not get the descriptors that are marked so. */
  closeAtExec(endpoint: Endpoint): void {
    const process = this.#vfs.processes.get(endpoint);
    if (!process) return;
    const closes = (fd: number) => (process.find(fd, 0) as Descriptor).closesAtExec;
    for (const fd of [...process.numbers()].filter(closes)) this.#vfs.drop(process, fd);
    this.#vfs.waiting.revive();
  }

  /** Closes all that the process has open. May be called twice. */
  detach(endpoint: Endpoint): void {
    this.#vfs.attached.gone(endpoint);
    this.#vfs.folders.gone(endpoint);
    this.#vfs.waiting.gone(endpoint);
    const process = this.#vfs.processes.get(endpoint);
    if (!process) return;
    for (const fd of [...process.numbers()]) this.#vfs.drop(process, fd);
    this.#vfs.processes.delete(endpoint);
    this.#vfs.waiting.revive();
  }

  /** Who has what open: for the next home. `isDamaged`: processes whose rows cannot be read are left out. */
  handover(isDamaged = false): VfsHandover {
    return packVfs(this.#vfs, isDamaged);
  }

  /** Whether VFS knows the process. */
  has(endpoint: Endpoint): boolean {
    return this.#vfs.processes.has(endpoint);
  }

  /** Of all who have files open. */
  endpoints(): Endpoint[] {
    return [...this.#vfs.processes.keys()];
  }

  // --- terminals ---

  get attachments(): AttachmentsView {
    return this.#vfs.attachments;
  }

  /** What the client attached to a line has done. */
  fromClient(line: number, event: ClientEvent): void {
    this.#vfs.attachments.apply(line, event);
  }

  /** Who waits for a terminal, for instance, may go on. */
  ready(awaited: object): void {
    this.#vfs.waiting.changed(awaited);
    this.#vfs.waiting.revive();
  }

  /** Its file comes, or (null) goes. Where the disk has no room for the name, the terminal does without. */
  showTerminal(number: number, id: number | null): void {
    const path = `/dev/tty${number}`;
    if (this.#lookUp(path, KEEP_LAST) !== OK) return;
    if (this.#vfs.lookup.inode !== null) this.#check(removeFile(this.#vfs), path, 'removed');
    if (id === null) return;
    this.#find(path, KEEP_LAST);
    this.#vfs.make(FILE_CHARACTER_DEVICE, 0o620, FIRST_TERMINAL_DEVICE + id);
  }

  /** Calls that wait for something are given back, so that VFS owes nobody an answer; only while servers are paused. */
  putBackWaiting(): void {
    this.#vfs.waiting.putBack();
    // A copy that is made now knows of no look either.
    this.#vfs.proc.forget();
    this.#vfs.folders.forget();
  }

  // --- devices of hosts ---

  deviceContacts(): DeviceContacts {
    return this.#vfs.attached.contacts();
  }

  /** After `putBackWaiting`: see `DeviceRegistry.reconnect`. */
  reconnectDevices(contacts: DeviceContacts): void {
    this.#vfs.attached.reconnect(contacts);
  }

  /** The container does not answer: its devices give EIO until it does. */
  nodeLost(index: number): void {
    this.#vfs.attached.nodeLost(index);
    this.#vfs.folders.nodeLost(index);
    this.#vfs.sockets.nodeLost(index);
  }

  /** It is of the DRVM no longer, nor are its devices. */
  nodeLeft(index: number): void {
    this.#vfs.attached.nodeLeft(index);
    this.#vfs.folders.nodeLeft(index);
    this.#vfs.sockets.nodeLost(index);
  }

  /** The DRVM's nodes: each has an address, and can be asked for by its name. */
  setNodes(nodes: readonly (readonly [index: number, name: string])[]): void {
    this.#vfs.sockets.nodes = new Map(nodes);
  }

  /** Nobody uses one: what a former life of the DRVM had, terminals too. */
  clearAttached(): void {
    sweepSnapshots(this.#vfs);
    for (const { path } of this.list('/dev')) if (/\/tty\d+$/.test(path)) this.remove(path);
    this.clearHostDevices();
  }

  /** The nodes announce theirs anew. */
  clearHostDevices(): void {
    if (this.#lookUp(ATTACHED_DIRECTORY, KEEP_LAST) === OK && this.#vfs.lookup.inode !== null) {
      this.remove(ATTACHED_DIRECTORY, true);
    }
  }

  /** @returns the path, or null when there is no room for it. */
  plug(device: number, name: string, diskBytes?: number): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    try {
      this.unplug(null, name);
      this.makeDirectory(path.slice(0, path.lastIndexOf('/')), true);
      this.#find(path, KEEP_LAST);
      const kind = diskBytes === undefined ? FILE_CHARACTER_DEVICE : FILE_BLOCK_DEVICE;
      const inode = this.#made(this.#vfs.make(kind, 0o660, device), path);
      this.#vfs.tree.setSize(inode, diskBytes ?? 0);
      this.#vfs.tree.markDirty(inode);
      return path;
    } catch (error) {
      console.error(`the device ${path} cannot be created: ${(error as Error).message}`);
      return null;
    }
  }

  /** A folder of a host is found beside its devices. @returns the path, or null when it was there or there is no room. */
  mountFolder(name: string, root: Inode): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    try {
      const isNew = this.#lookUp(path, KEEP_LAST) !== OK || !this.#vfs.lookup.inode?.entries;
      if (isNew) this.unplug(null, name);
      this.makeDirectory(path, true);
      const place = this.#existing(path);
      root.parent = place.parent;
      this.#vfs.lookup.mounts.set(place, root);
      return isNew ? path : null;
    } catch (error) {
      console.error(`the folder ${path} cannot be mounted: ${(error as Error).message}`);
      return null;
    }
  }

  unmountFolder(name: string): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    const { mounts } = this.#vfs.lookup;
    for (const [place, root] of mounts) {
      if (!(root instanceof ImportedInode) || root.folder.name !== name) continue;
      mounts.delete(place);
      this.remove(path);
      return path;
    }
    return null;
  }

  /** Removes the name of the device, or of whatever (null) device has it. @returns the path, or null: it had none. */
  unplug(device: number | null, name: string): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    if (this.#lookUp(path, KEEP_LAST) !== OK) return null;
    const { inode } = this.#vfs.lookup;
    if (!inode || !isAttached(inode.device) || inode.device !== (device ?? inode.device)) return null;
    this.#check(removeFile(this.#vfs), path, 'removed');
    return path;
  }

  /**
   * Exchanges a device for another one while it is in use; a disk is copied first.
   * @param from NODE/NAME, as `to`. @throws DrvsError
   */
  moveDevice(from: string, to: string): DeviceMoveProgress {
    const numberOf = (name: string): number => this.#existing(`${ATTACHED_DIRECTORY}/${name}`).device;
    const progress = this.#vfs.attached.moveDevice(numberOf(from), numberOf(to));
    if (typeof progress !== 'number') return progress;
    if (progress === EINVAL) {
      throw new DrvsError('InvalidInput', `${from} cannot be moved to ${to}`, {
        hint: 'Both must be character devices or FIFOs; or disks, the second one as large as the first.',
      });
    }
    if (progress === EBUSY) {
      throw new DrvsError(
        'StateConflict',
        `${to} is in use, or a device is being moved from or to one of the two`,
        {
          hint: 'Close it in the programs of the DRVM, or choose another device.',
        },
      );
    }
    throw new DrvsError(
      'NodeUnreachable',
      `the node of ${from} or of ${to} is not responding, or cannot open its device`,
      {
        hint: 'Try again when both are up.',
      },
    );
  }

  // --- the disk ---

  usage(): { usedBytes: number; limitBytes: number; files: number } {
    const { tree, limitBytes } = this.#vfs;
    return { usedBytes: tree.usedBytes, limitBytes, files: tree.count };
  }

  /** Whether a descriptor of a process is of a regular file on the DRVM's own disk. */
  isStored(process: Endpoint, fd: number): boolean {
    const descriptor = this.#vfs.processes.get(process)?.find(fd, 0);
    if (typeof descriptor !== 'object') return false;
    const { inode } = descriptor.filp;
    return (
      inode.kind === FILE_REGULAR &&
      !(inode.ram || inode instanceof TextInode || inode instanceof ImportedInode)
    );
  }

  /** A limit below what is used only keeps files from growing. */
  setLimit(limitBytes: number): void {
    this.#vfs.limitBytes = limitBytes;
  }

  /** @throws DrvsError when the host's disk does not take it */
  changeExtents(change: ExtentChange): void {
    this.#check(this.#vfs.store.change(change), 'an extent', 'stored');
  }

  /** For replicas, which cannot repeat a read of a remote extent. */
  setPosition(process: Endpoint, fd: number, position: number): void {
    (this.#vfs.processes.get(process)!.find(fd, 0) as Descriptor).filp.position = position;
  }

  /** Makes everything durable. @throws InsufficientResources or Internal when the host cannot. */
  sync(): void {
    this.#check(this.#vfs.store.sync(null), 'the file system', 'stored');
  }

  /** procfs and ramfs. */
  mountAll(): void {
    const { tree, proc, lookup } = this.#vfs;
    // On a full disk it could not be made.
    const mountPoint = tree.root.entries!.get('proc')?.inode;
    if (mountPoint !== undefined) lookup.mounts.set(mountPoint, proc.root);
    proc.root.parent = tree.root;
    // What a DRVM has there on its disk is not hidden.
    const run = tree.root.entries!.get('run')?.inode;
    if (run?.entries?.size === 0) lookup.mounts.set(run, tree.ramRoot);
  }

  /** `ask` is called when somebody wants to see /proc: `showProc` is to follow. */
  whenAsked(ask: () => void): void {
    this.#vfs.proc.whenAsked = ask;
  }

  /** What /proc shows from now on, for a moment. */
  showProc(view: ProcView): void {
    const { proc } = this.#vfs;
    proc.show(view, { ...this.usage(), ramBytes: this.#vfs.tree.ramBytes });
    this.ready(proc);
  }

  /** What every DRVM has. */
  makeSystemFiles(): void {
    const isThere = (path: string): boolean =>
      this.#lookUp(path, KEEP_LAST) === OK && this.#vfs.lookup.inode !== null;
    for (const path of SYSTEM_DIRECTORIES) if (!isThere(path)) this.#vfs.make(FILE_DIRECTORY, 0o755);
    if (!isThere(SHARED_MEMORY) && this.#lookUp(SHARED_MEMORY, KEEP_LAST) === OK)
      this.#vfs.make(FILE_DIRECTORY, 0o1777);
    for (const [path, device] of SYSTEM_DEVICES) {
      if (!isThere(path) && this.#lookUp(path, KEEP_LAST) === OK) {
        this.#vfs.make(FILE_CHARACTER_DEVICE, 0o666, device);
      }
    }
  }

  // --- files by path ---

  /** At most READ_FILE_MAX_BYTES from `offset`. The bytes are the caller's. */
  readFile(
    path: string,
    offset = 0,
    length = READ_FILE_MAX_BYTES,
  ): { bytes: Uint8Array; size: number; eof: boolean } {
    const inode = this.#regular(path);
    if (!isPosition(offset) || !isPosition(length)) throw invalidRange(path, offset, length);
    const bytes = new Uint8Array(Math.max(0, Math.min(length, READ_FILE_MAX_BYTES, inode.size - offset)));
    this.#check(readContent(this.#vfs, inode, offset, bytes), path, 'read');
    return { bytes, size: inode.size, eof: offset + bytes.length >= inode.size };
  }

  /** @throws NotFound, InvalidInput, PayloadTooLarge */
  program(path: string, depth = 0): ProgramFile {
    const inode = this.#regular(path);
    const line = scriptLine(this.#vfs, inode);
    if (line === null) return programIn(this.#vfs, inode, path);
    if (depth === SCRIPTS_MOST) {
      throw new DrvsError('InvalidInput', `${path}: too many levels of script interpreters`);
    }
    try {
      return scriptOf(this.program(line[0], depth + 1), line, path);
    } catch (error) {
      if (!(error instanceof DrvsError && error.code === 'NotFound')) throw error;
      throw new DrvsError(
        'NotFound',
        `${path} needs the interpreter ${line[0]}, which does not exist in the DRVM`,
      );
    }
  }

  /** The program that a process wants to run, from one of its directories. @returns it, or a negative status */
  programFor(endpoint: Endpoint, directory: number, path: Uint8Array): ProgramFile | number {
    return programFor(this.#vfs, endpoint, directory, path);
  }

  /** All of a file. @throws PayloadTooLarge beyond `maxBytes`. */
  readWhole(path: string, maxBytes: number): Uint8Array {
    const inode = this.#regular(path);
    if (inode.size > maxBytes) {
      throw new DrvsError(
        'PayloadTooLarge',
        `${path} has ${inode.size} bytes; the limit here is ${maxBytes}`,
      );
    }
    const bytes = new Uint8Array(inode.size);
    this.#check(this.#vfs.storeOf(inode).read(inode.content, 0, bytes), path, 'read');
    return bytes;
  }

  /** Writes all the bytes, or throws (then some may have been written); the file is made when it is not there. */
  writeFile(
    path: string,
    bytes: Uint8Array,
    options: { offset?: number; truncate?: boolean; parents?: boolean; mode?: number } = {},
  ): { size: number } {
    const { offset = 0, truncate = false, parents = false, mode = 0o644 } = options;
    if (!isPosition(offset)) throw invalidRange(path, offset, bytes.length);
    this.#findToChange(path, FOLLOW, parents);
    let { inode } = this.#vfs.lookup;
    if (!inode && this.#vfs.lookup.mustBeDirectory) throw isDirectory(path);
    if (!inode) inode = this.#made(this.#vfs.make(FILE_REGULAR, mode & MODE_MASK), path);
    if (inode.entries) throw isDirectory(path);
    if (inode.kind === FILE_CHARACTER_DEVICE || inode.kind === FILE_BLOCK_DEVICE) {
      throw new DrvsError('InvalidInput', `${path} is a device, not a file`);
    }
    if (truncate) this.#check(resize(this.#vfs, inode, 0), path, 'emptied');
    const count = writeAt(this.#vfs, inode, offset, bytes, false);
    this.#check(count < 0 ? count : count < bytes.length ? ENOSPC : OK, path, 'written');
    return { size: inode.size };
  }

  /** Follows links; of one that leads nowhere, the link itself. */
  stat(path: string): FileStat {
    this.#find(path, FOLLOW);
    if (!this.#vfs.lookup.inode) this.#find(path, 0);
    if (!this.#vfs.lookup.inode) throw notFound(path);
    return describe(path, this.#vfs.lookup.inode);
  }

  /** The names in a directory, sorted; of a file, itself. Links are told as links. */
  list(path: string): FileStat[] {
    const inode = this.#existing(path);
    if (inode instanceof ImportedInode) throw isOfHost(path);
    if (!inode.entries) return [describe(path, inode)];
    const prefix = path.replace(/\/+$/, '');
    return [...inode.entries.values()]
      .map((entry) => describe(`${prefix}/${entry.name}`, entry.inode))
      .sort((a, b) => (a.path < b.path ? -1 : 1));
  }

  /** As lstat(2); null when the directory has no such name. */
  entry(path: string): Omit<TreeEntry, 'path' | 'inline'> | null {
    this.#find(path, KEEP_LAST);
    const { inode } = this.#vfs.lookup;
    if (!inode) return null;
    const kind = KIND_NAMES[inode.kind] ?? 'device';
    return {
      kind: kind === 'device' || isVirtual(inode) ? 'special' : kind,
      mode: inode.mode & MODE_MASK,
      modifiedMs: inode.modifiedMs + inode.modifiedNanos / 1e6,
      size: kind === 'file' ? inode.size : 0,
      target: inode.target || undefined,
    };
  }

  names(path: string): string[] {
    const inode = this.#directory(path);
    if (inode instanceof ImportedInode) throw isOfHost(path);
    return Array.from(inode.entries!.values(), ({ name }) => name);
  }

  /** Does not follow a link. The time is kept to the microsecond. */
  setAttributes(path: string, mode: number, modifiedMs: number): void {
    this.#findToChange(path, KEEP_LAST);
    const { inode } = this.#vfs.lookup;
    if (!inode) throw notFound(path);
    inode.mode = mode & MODE_MASK;
    inode.modifiedMs = Math.floor(modifiedMs);
    inode.modifiedNanos = Math.min(999, Math.round((modifiedMs % 1) * 1000)) * 1000;
    inode.changedMs = this.#vfs.now();
    this.#vfs.tree.markDirty(inode);
  }

  /** With `parents`, the directories on the way are made and an existing one is right. */
  makeDirectory(path: string, parents = false): void {
    this.#findToChange(path, FOLLOW, parents);
    const { inode } = this.#vfs.lookup;
    if (inode) {
      if (parents && inode.entries) return;
      throw new DrvsError('AlreadyExists', `${path} exists`);
    }
    const { parent, name } = this.#vfs.lookup;
    if (hasSnapshots(this.#vfs, parent)) this.#check(takeSnapshot(this.#vfs, name), path, 'made');
    else this.#made(this.#vfs.make(FILE_DIRECTORY, 0o755), path);
  }

  /** A symbolic link; nothing may have that name yet. */
  link(target: string, path: string): void {
    this.#find(path, KEEP_LAST);
    if (this.#vfs.lookup.inode) throw new DrvsError('AlreadyExists', `${path} exists`);
    this.#made(this.#vfs.make(FILE_SYMLINK, 0o777, 0, target), path);
  }

  chmod(path: string, mode: number): void {
    this.#findToChange(path, FOLLOW);
    const { inode } = this.#vfs.lookup;
    if (!inode) throw notFound(path);
    inode.mode = mode & MODE_MASK;
    inode.changedMs = this.#vfs.now();
    this.#vfs.tree.markDirty(inode);
  }

  /** Atomic; a file or an empty directory of the new name is replaced. */
  rename(from: string, to: string): void {
    this.#findToChange(from, KEEP_LAST);
    const { inode, parent, name } = this.#vfs.lookup;
    if (!inode) throw notFound(from);
    this.#findToChange(to, KEEP_LAST);
    this.#check(move(this.#vfs, inode, parent, name), `${from} → ${to}`, 'renamed');
  }

  /** As `rename`, of a file's new version: it gets the owner of the file that it replaces, and the mode if asked. */
  replace(from: string, to: string, keepsMode = false): void {
    const [old, next] = [to, from].map((path) => {
      this.#findToChange(path, KEEP_LAST);
      return this.#vfs.lookup.inode;
    });
    if (old?.kind === FILE_REGULAR && next?.kind === FILE_REGULAR) {
      next.uid = old.uid;
      next.gid = old.gid;
      if (keepsMode) next.mode = old.mode;
      this.#vfs.tree.markDirty(next);
    }
    this.rename(from, to);
  }

  /** Also a directory with all that is in it, when `recursive`. Programs that have the files open keep them. */
  remove(path: string, recursive = false): void {
    this.#findToChange(path, KEEP_LAST);
    const { inode, name } = this.#vfs.lookup;
    if (!inode) throw notFound(path);
    if (name === '') throw new DrvsError('InvalidInput', `${path} cannot be removed: give a name`);
    if (!inode.entries) {
      this.#check(removeFile(this.#vfs), path, 'removed');
      return;
    }
    if (inode.entries.size > 0 && !recursive) {
      throw new DrvsError('StateConflict', `${path} is a directory that is not empty`, {
        hint: 'Use recursive removal to remove its contents.',
      });
    }
    if (!hasSnapshots(this.#vfs, this.#vfs.lookup.parent)) emptyDirectory(this.#vfs, inode);
    this.#findToChange(path, KEEP_LAST);
    this.#check(removeDirectory(this.#vfs), path, 'removed');
  }

  /** One step of a restore from a backup. */
  importArchive(step: ImportStep): void {
    importStep(this.#vfs, step);
  }

  // --- look-ups ---

  #lookUp(path: string, flags: number): number {
    const text = decodePath(encoder.encode(path));
    if (typeof text === 'number') return text;
    const { root } = this.#vfs.tree;
    this.#vfs.lookup.credentials = ROOT;
    // Its callers do not wait.
    this.#vfs.lookup.since = Number.POSITIVE_INFINITY;
    return this.#vfs.lookup.run(root, root, text, flags | UNCONFINED);
  }

  /** @throws DrvsError unless the look-up ended at a name, of a file or of none. */
  #find(path: string, flags: number, parents = false): void {
    if (!path.startsWith('/')) {
      throw new DrvsError('InvalidInput', `"${path}" is not an absolute path`, {
        hint: 'Paths inside a DRVM begin with a slash.',
      });
    }
    let status = this.#lookUp(path, flags);
    if (status === ENOENT && parents) {
      this.#makeParents(path);
      status = this.#lookUp(path, flags);
    }
    this.#check(status, path, 'found');
  }

  #findToChange(path: string, flags: number, parents = false): void {
    this.#find(path, flags, parents);
    if (isFrozen(this.#vfs, this.#vfs.lookup.parent))
      throw new DrvsError('InvalidInput', `${path} is in a snapshot, which cannot be changed`, {
        hint: 'Copy it to another place, or remove the snapshot as a whole.',
      });
    if (this.#vfs.foundImported) throw isOfHost(path);
    if (!this.#vfs.foundVirtual) return;
    throw new DrvsError('InvalidInput', `${path} is in /proc, which is read-only`);
  }

  #makeParents(path: string): void {
    const names = path.split('/').filter((name) => name !== '' && name !== '.');
    for (let count = 1; count < names.length; count++) {
      const above = `/${names.slice(0, count).join('/')}`;
      this.#check(this.#lookUp(above, FOLLOW), above, 'found');
      if (this.#vfs.lookup.inode) continue;
      if (hasSnapshots(this.#vfs, this.#vfs.lookup.parent)) throw notFound(above);
      this.#findToChange(above, FOLLOW);
      this.#made(this.#vfs.make(FILE_DIRECTORY, 0o755), above);
    }
  }

  #existing(path: string): Inode {
    this.#find(path, FOLLOW);
    const { inode } = this.#vfs.lookup;
    if (!inode) throw notFound(path);
    return inode;
  }

  #directory(path: string): Inode {
    const inode = this.#existing(path);
    if (!inode.entries) throw new DrvsError('InvalidInput', `${path} is not a directory`);
    return inode;
  }

  #file(path: string): Inode {
    const inode = this.#existing(path);
    if (inode.entries) throw isDirectory(path);
    return inode;
  }

  #regular(path: string): Inode {
    const inode = this.#file(path);
    if (inode.kind !== FILE_REGULAR) throw new DrvsError('InvalidInput', `${path} is a device, not a file`);
    return inode;
  }

  #made(inode: Inode | number, path: string): Inode {
    if (typeof inode !== 'number') return inode;
    this.#check(inode, path, 'made');
    throw new Error('unreachable: a status that is no error');
  }

  #check(status: number, path: string, done: string): void {
    if (status >= OK) return;
    const { limitBytes, tree } = this.#vfs;
    switch (status) {
      case ENOENT:
        throw notFound(path);
      case AWAITS_NAMES:
        throw isOfHost(path);
      case EIO:
        throw damagedFile(path, done);
      case ENOTDIR:
        throw new DrvsError('InvalidInput', `${path}: a component of the path is not a directory`);
      case ENOSPC:
        if (this.#vfs.lookup.parent.ram) {
          const text = `${path} could not be ${done}: /run has room for ${RAM_MAX_BYTES} bytes`;
          throw new DrvsError('InsufficientResources', text, { hint: 'Remove files there, or use /tmp.' });
        }
        if (this.#vfs.store.status() === ENOSPC) {
          const text = `${path} could not be ${done}: the disk of the DRVM's primary node is full`;
          throw new DrvsError('InsufficientResources', text, {
            hint: 'Free disk space on that node, or move the DRVM with `drvs node drain NODE`.',
            details: { class: 'diskGiB', usedBytes: tree.usedBytes, limitBytes },
          });
        }
        throw new DrvsError(
          'InsufficientResources',
          `${path} could not be ${done}: ${tree.usedBytes} of the ${limitBytes} bytes of the DRVM's disk are in use, or the disk of its primary node is full`,
          {
            hint: 'Remove files, or give the DRVM more disk.',
            details: { class: 'diskGiB', usedBytes: tree.usedBytes, limitBytes },
          },
        );
      default:
        throw new DrvsError(
          REASONS[statusName(status)] ? 'InvalidInput' : 'Internal',
          `${path} could not be ${done}: ${REASONS[statusName(status)] ?? statusName(status)}`,
        );
    }
  }
}

const REASONS: Readonly<Record<string, string>> = {
  EBUSY: 'it is the root of a file system, or a name like "." or ".."',
  EFBIG: 'a file cannot be that large',
  EILSEQ: 'the name is not well-formed Unicode',
  EINVAL: 'a directory cannot be moved into itself, and a name cannot contain NUL bytes',
  EISDIR: 'it is a directory',
  ELOOP: 'too many levels of symbolic links',
  EMLINK: 'the directory has too many subdirectories',
  ENAMETOOLONG: 'a name has more than 255 bytes, or the path more than 4096',
  EXDEV: '/run is a separate file system: copy the file',
  ENOTEMPTY: 'the directory is not empty',
};

function describe(path: string, inode: Inode): FileStat {
  return {
    path,
    kind: KIND_NAMES[inode.kind]!,
    size: inode.size,
    mode: inode.mode,
    modifiedAt: new Date(inode.modifiedMs).toISOString(),
    ...(inode.kind === FILE_SYMLINK ? { target: inode.target } : {}),
  };
}

const KIND_NAMES: Readonly<Record<number, FileStat['kind']>> = {
  [FILE_REGULAR]: 'file',
  [FILE_DIRECTORY]: 'directory',
  [FILE_SYMLINK]: 'symlink',
  [FILE_CHARACTER_DEVICE]: 'device',
  [FILE_BLOCK_DEVICE]: 'device',
};

function notFound(path: string): DrvsError {
  return new DrvsError('NotFound', `${path} does not exist in the DRVM`);
}

function isOfHost(path: string): DrvsError {
  return new DrvsError(
    'InvalidInput',
    `${path} is in a host folder, which only the DRVM’s programs can read`,
    {
      hint: 'Start one: drvs run DRVM --dir / /bin/cat PATH',
    },
  );
}

function isDirectory(path: string): DrvsError {
  return new DrvsError('InvalidInput', `${path} is a directory`);
}

function invalidRange(path: string, offset: number, length: number): DrvsError {
  return new DrvsError(
    'InvalidInput',
    `${path}: offset ${offset} and length ${length} must be whole numbers, not negative`,
  );
}
