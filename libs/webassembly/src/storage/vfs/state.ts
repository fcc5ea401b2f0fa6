import { type Endpoint, MAX_RIDING_BYTES, Message, SUSPENDED } from '@drvs/drvmm-core';
import {
  INODE_COST_BYTES,
  MAX_INODES,
  MAX_LINKS,
  MAX_RAM_BYTES,
  MAX_SHARED_OPEN_FILES,
} from '../../abi/file-limits.js';
import { FirstBytes } from '../../abi/first-bytes.js';
import type { ServerPort } from '../../abi/server.js';
import { EMLINK, ENOSPC, ENOTDIR, EROFS, OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY, MEDIUM, MEDIUM_DISK, RIGHT } from '../../abi/vfs-calls.js';
import type { ExtentStore } from '../extents/extent-store.js';
import { mayName, SET_GROUP } from './access.js';
import { type AttachedDevices, isAttached } from './attached-devices.js';
import { Attachments } from './attachments.js';
import type { DeviceDrivers } from './device.js';
import type { Descriptor, Filp, ProcessFiles } from './filedes.js';
import { type HostFolders, ImportedInode } from './host-folders.js';
import { AWAITS_NAMES, type Inode } from './inode.js';
import type { InodeTree } from './inode-tree.js';
import type { Lessor } from './lease.js';
import { unlock } from './lock.js';
import type { MetadataRecord } from './metadata-record.js';
import { decodePath, Lookup } from './path.js';
import { closedPipe, openedPipe, PipeMemory } from './pipe.js';
import { isVirtual, ProcFs } from './procfs.js';
import { dropLocksOf, type LockHolder, setRanges } from './range-lock.js';
import { isFrozen } from './snapshots.js';
import { SocketInode, SocketTable } from './socket-table.js';
import type { ContentStore, FileStore } from './store.js';
import type { WaitingCalls } from './waiting-calls.js';

/**
 * A call of the table: reads the request, writes `reply` and `ride`, returns the reply's type, or SUSPENDED when it
 * has replied or will.
 */
export type VfsCall = (vfs: VfsState, process: ProcessFiles, request: Message, data: Uint8Array) => number;

/** In place of a call's result: /proc is to be made anew first. */
export const AWAITS_PROC = -(2 ** 30);

const CHANGING_RIGHTS =
  RIGHT.PATH_CREATE_DIRECTORY |
  RIGHT.PATH_CREATE_FILE |
  RIGHT.PATH_LINK_SOURCE |
  RIGHT.PATH_LINK_TARGET |
  RIGHT.PATH_RENAME_SOURCE |
  RIGHT.PATH_RENAME_TARGET |
  RIGHT.PATH_FILESTAT_SET_SIZE |
  RIGHT.PATH_FILESTAT_SET_TIMES |
  RIGHT.PATH_SYMLINK |
  RIGHT.PATH_REMOVE_DIRECTORY |
  RIGHT.PATH_UNLINK_FILE;

/** What the calls of VFS share (MINIX's glo.h and fproc.h). */
export class VfsState {
  readonly tree: InodeTree;
  readonly processes = new Map<Endpoint, ProcessFiles>();
  readonly descriptorRoom = { left: MAX_SHARED_OPEN_FILES };
  readonly lookup = new Lookup();
  readonly pipeMemory = new PipeMemory();
  readonly proc: ProcFs;
  /** Open files that have a lock on theirs. */
  readonly locks = new Map<Inode, Set<Filp>>();
  readonly rangeLocks = new Map<Inode, Set<LockHolder>>();
  readonly sockets: SocketTable;
  readonly attachments: Attachments;
  /** The reply under construction. */
  readonly reply = new Message();
  /** That of a call which was suspended. */
  readonly #late = new Message();
  /** The data of the reply. */
  ride: Uint8Array | undefined;
  /** Space for that data. */
  readonly buffer = new Uint8Array(MAX_RIDING_BYTES);
  readonly riding = new FirstBytes(this.buffer);
  /** Stands in front of the store while a backup reads the files. */
  exporting: (ContentStore & Pick<FileStore, 'discard'>) | null = null;

  /** Notifies the user that a process has reached a limit. */
  onLimited?: (endpoint: Endpoint, text: string) => void;

  constructor(
    readonly port: ServerPort,
    readonly store: ExtentStore,
    readonly devices: DeviceDrivers,
    readonly attached: AttachedDevices,
    readonly folders: HostFolders,
    /** Calls that cannot complete yet. */
    readonly waiting: WaitingCalls,
    /** Bytes that all files may occupy. */
    public limitBytes: number,
    readonly lessor?: Lessor,
    readonly placeOf?: (process: Endpoint) => number | undefined,
  ) {
    this.tree = store.tree;
    this.proc = new ProcFs(() => port.now());
    this.attachments = new Attachments(devices.terminal, waiting);
    this.sockets = new SocketTable(port, waiting);
  }

  /** Whole milliseconds since 1970. */
  now(): number {
    return Math.floor(this.port.now());
  }

  /** Changes the tree and keeps the change. */
  commit(record: MetadataRecord): void {
    this.tree.apply(record);
    if (!('parent' in record && this.tree.get(record.parent)!.ram)) this.store.append(record);
  }

  storeOf(inode: Inode): ContentStore {
    return inode.ram ?? this.exporting ?? this.store;
  }

  /** Bytes by which the file system of the inode may still grow. */
  roomFor(inode: Inode): number {
    return inode.ram ? MAX_RAM_BYTES - this.tree.ramBytes : this.limitBytes - this.tree.usedBytes;
  }

  /** Keeps the inode's size and times as they are now, before a record that builds on them. */
  commitAttributes(inode: Inode): void {
    const record = this.tree.takeAttributes(inode);
    if (record) this.store.append(record);
  }

  /**
   * Replies `result` when the file (without `inode`: everything) is durable, with `isDataOnly` but for its times: a disk
   * takes milliseconds for that, and the others are served meanwhile. @returns SUSPENDED, for the call to return.
   */
  replySynced({ endpoint }: ProcessFiles, inode: Inode | null, result: number, isDataOnly = false): number {
    const revision = inode?.revision ?? 0;
    const skipsTimes = isDataOnly || inode?.syncedRevision === revision;
    this.store.syncLater(inode?.content ?? null, skipsTimes, (status) => {
      if (inode !== null && !skipsTimes && status === OK) inode.syncedRevision = revision;
      this.#late.clear();
      this.#late.type = status === OK ? result : status;
      this.#late.words[MEDIUM] = MEDIUM_DISK;
      this.port.reply(endpoint, this.#late);
    });
    return SUSPENDED;
  }

  /** OK when one more file can be made. */
  roomForInode(): number {
    const status = this.store.status();
    if (status !== OK) return status;
    if (this.tree.count >= MAX_INODES) return ENOSPC;
    return this.tree.usedBytes + INODE_COST_BYTES > this.limitBytes ? ENOSPC : OK;
  }

  /** A new file under the name found by the latest look-up, owned by its user. @returns it, or a negative status. */
  make(file: number, mode: number, device = 0, target = ''): Inode | number {
    const { parent, name, credentials } = this.lookup;
    const status = this.roomForInode();
    if (status !== OK) return status;
    if (file === FILE_DIRECTORY && parent.links >= MAX_LINKS) return EMLINK;
    const inode = this.tree.nextNumber;
    const inherited = parent.mode & SET_GROUP;
    this.commit({
      kind: 'make',
      inode,
      file,
      mode: file === FILE_DIRECTORY ? mode | inherited : mode,
      device,
      parent: parent.number,
      name,
      target,
      at: this.now(),
      uid: credentials.euid,
      gid: inherited ? parent.gid : credentials.egid,
    });
    return this.tree.get(inode)!;
  }

  /**
   * Looks a path up from a directory's descriptor.
   * @param waived those of `rights` that say what is to be done, but that the descriptor need not hold
   * @returns OK or a negative status; the find is in `lookup`.
   */
  find(
    process: ProcessFiles,
    fd: number,
    rights: number,
    path: Uint8Array,
    flags: number,
    waived = 0,
  ): number {
    const directory = process.find(fd, 0);
    if (typeof directory === 'number') return directory;
    if (!directory.filp.inode.entries) return ENOTDIR;
    const allowed = process.find(fd, rights & ~waived);
    if (typeof allowed === 'number') return allowed;
    const text = decodePath(path);
    if (typeof text === 'number') return text;
    this.lookup.parent = directory.filp.inode;
    this.lookup.credentials = process.credentials;
    this.lookup.since = this.folders.since(process.endpoint);
    const status = this.lookup.run(this.tree.root, directory.filp.inode, text, flags);
    if (status === AWAITS_NAMES) return status;
    if (!this.foundVirtual) {
      const { parent, inode, credentials } = this.lookup;
      if (rights & CHANGING_RIGHTS && isFrozen(this, parent)) return EROFS;
      return status === OK ? mayName(parent, inode, credentials, rights) : status;
    }
    if (!this.foundImported && !this.proc.isFreshFor(process.endpoint)) return AWAITS_PROC;
    return status === OK && rights & CHANGING_RIGHTS ? EROFS : status;
  }

  /** The latest look-up came to /proc. */
  get foundVirtual(): boolean {
    const { parent, inode } = this.lookup;
    return isVirtual(parent) || (inode !== null && isVirtual(inode));
  }

  /** The latest look-up came to a folder of a host. */
  get foundImported(): boolean {
    const { parent, inode } = this.lookup;
    return parent instanceof ImportedInode || inode instanceof ImportedInode;
  }

  /** A new hold on an open file. @returns its number, the lowest free one from `least` on, or EMFILE. */
  install(process: ProcessFiles, descriptor: Descriptor, isExclusive = false, min = 0): number {
    const { filp } = descriptor;
    const isNew = filp.references === 0;
    const fd = process.add(descriptor, min);
    if (fd < 0 || !isNew) return fd;
    this.tree.opened(filp.inode);
    openedPipe(filp);
    if (isAttached(filp.inode.device)) this.attached.registry.opened(filp.inode.device, isExclusive);
    return fd;
  }

  /** @returns false when there was none of that number. */
  drop(process: ProcessFiles, fd: number): boolean {
    const descriptor = process.remove(fd);
    if (!descriptor) return false;
    dropLocksOf(this, process, descriptor.filp.inode);
    this.#released(descriptor.filp);
    return true;
  }

  #released(filp: Filp): void {
    if (filp.references > 0) return;
    unlock(this, filp);
    setRanges(this, filp.inode, filp, []);
    if (isAttached(filp.inode.device)) this.attached.registry.closed(filp.inode.device);
    closedPipe(this, filp);
    if (filp.inode instanceof SocketInode) this.sockets.closed(filp.inode.socket);
    this.tree.closed(filp.inode);
  }
}
