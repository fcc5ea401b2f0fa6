import { type Attach, DrvsError, msg } from '@drvs/contracts';
import type { DeviceContacts, DeviceMoveProgress, Endpoint, Message } from '@drvs/drvmm-core';
import type { Credentials } from '../../abi/credentials.js';
import { MAX_OPEN_FILES, MAX_PREOPENS } from '../../abi/file-limits.js';
import { FILE_REGULAR, RIGHT, RIGHTS_DEVICE, RIGHTS_DIRECTORY, RIGHTS_FILE } from '../../abi/vfs-calls.js';
import type { ExtentChange } from '../extents/extent-store.js';
import { isAttached } from './attached-devices.js';
import type { AttachmentsView, ClientEvent } from './attachments.js';
import { DEVICE_NULL, DEVICE_REDIRECTED, DEVICE_TTY, FIRST_TERMINAL_DEVICE } from './device-numbers.js';
import { FileControl } from './file-control.js';
import { type Descriptor, Filp, ProcessFiles } from './filedes.js';
import { anonymousDevice, packVfs, type VfsHandover } from './handover.js';
import { ImportedInode } from './host-folders.js';
import { type DescriptorPair, inherit } from './inherit.js';
import { type ProcView, TextInode } from './procfs.js';
import { type ProgramFile, programFor } from './program-file.js';
import { answerRead } from './reads.js';
import { SystemFiles } from './system-files.js';
import { FIRST_TERMINAL_LINE } from './terminal-files.js';

export interface AttachOptions {
  /** Null: standard input is empty. */
  stdinPath: string | null;
  /** Preopened from descriptor 3 on: `path` in the DRVM, `as` the name that the process sees. */
  directories: readonly { path: string; as: string }[];
  /** The TTY line of standard output and error; from FIRST_TERMINAL_LINE on, also of standard input. */
  ttyId: number;
  client?: Attach;
  /** Host devices are refused to a replicated process. */
  isReplicated?: boolean;
}

const encoder = new TextEncoder();

/**
 * VFS's interface to the other servers in its container. Failures throw DrvsError. Replicas repeat its calls, and those
 * of FileControl, by name: method names and arguments are part of the wire protocol.
 */
export class VfsControl extends FileControl {
  readonly system = new SystemFiles(this.vfs, this.paths, this);

  answerRead(message: Message, data: Uint8Array): Uint8Array | null {
    return answerRead(this.vfs, message, data);
  }

  /** Gives a new process its standard streams and preopened directories. */
  attach(endpoint: Endpoint, { stdinPath, directories, ttyId, client, isReplicated }: AttachOptions): void {
    if (directories.length > MAX_PREOPENS) {
      throw new DrvsError(
        'InvalidInput',
        msg`${directories.length} directories; at most ${MAX_PREOPENS} can be opened`,
      );
    }
    const opened = directories.map(({ path, as }) => ({ inode: this.paths.directory(path), as }));
    const stdin = stdinPath === null ? null : this.paths.file(stdinPath);
    if (isReplicated && stdin !== null && isAttached(stdin.device))
      throw new DrvsError(
        'InvalidInput',
        msg`a replicated process cannot read ${stdinPath}, which is a device of a host`,
        {
          field: 'replicate',
          hint: 'Copy the data into a file first, or run the program without `--replicate`.',
        },
      );
    if (stdin !== null && isAttached(stdin.device)) {
      this.paths.check(this.vfs.attached.refusal(stdin.device), stdinPath!, 'opened');
    }
    this.detach(endpoint);
    const process = new ProcessFiles(endpoint, ttyId, this.vfs.descriptorRoom);
    const install = (filp: Filp, rights: number, inheriting = 0, name: Uint8Array | null = null): void => {
      this.vfs.install(process, { filp, rights, inheriting, preopenName: name, closesAtExec: false });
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
      if (client) this.vfs.attachments.open(ttyId, client.stdin);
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
    this.vfs.processes.set(endpoint, process);
  }

  get attachments(): AttachmentsView {
    return this.vfs.attachments;
  }

  mayFork(parent: Endpoint): boolean {
    return this.vfs.processes.get(parent)?.mayPassOn() ?? false;
  }

  /** The child shares its parent's open files, and so their positions. */
  fork(parent: Endpoint, child: Endpoint): void {
    const from = this.vfs.processes.get(parent);
    if (!from) throw new DrvsError('NotFound', msg`process ${parent} has no open files`);
    if (!from.mayPassOn())
      throw new DrvsError(
        'InsufficientResources',
        msg`the DRVM has no room for ${from.count} more open files`,
      );
    const process = new ProcessFiles(child, from.line, this.vfs.descriptorRoom);
    from.copyTo(process);
    this.vfs.processes.set(child, process);
  }

  /** Passes descriptors to a spawned process. @returns OK, or a negative status */
  inherit(parent: Endpoint, child: Endpoint, pairs: readonly DescriptorPair[] | null): number {
    return inherit(this.vfs, parent, child, pairs);
  }

  /** Descriptors that are open already stay so. */
  limitFiles(endpoint: Endpoint, limit: number): void {
    const process = this.vfs.processes.get(endpoint);
    if (process) process.maxOpen = Math.min(limit, MAX_OPEN_FILES);
  }

  /** From now on the process is refused what a recovery could not reproduce. */
  setReplicated(endpoint: Endpoint): void {
    const process = this.vfs.processes.get(endpoint);
    if (process) process.isReplicated = true;
  }

  credentialsOf(endpoint: Endpoint): Credentials | undefined {
    return this.vfs.processes.get(endpoint)?.credentials;
  }

  setCredentials(endpoint: Endpoint, credentials: Credentials): void {
    const process = this.vfs.processes.get(endpoint);
    if (process) process.credentials = credentials;
  }

  closeAtExec(endpoint: Endpoint): void {
    const process = this.vfs.processes.get(endpoint);
    if (!process) return;
    const closes = (fd: number) => (process.find(fd, 0) as Descriptor).closesAtExec;
    for (const fd of [...process.numbers()].filter(closes)) this.vfs.drop(process, fd);
    this.vfs.waiting.revive();
  }

  /** Closes all descriptors of the process. Idempotent. */
  detach(endpoint: Endpoint): void {
    this.vfs.attached.registry.gone(endpoint);
    this.vfs.folders.gone(endpoint);
    this.vfs.waiting.gone(endpoint);
    const process = this.vfs.processes.get(endpoint);
    if (!process) return;
    for (const fd of [...process.numbers()]) this.vfs.drop(process, fd);
    this.vfs.processes.delete(endpoint);
    this.vfs.waiting.revive();
  }

  /** The open files, for the next primary. With `isDamaged`, processes whose rows cannot be read are left out. */
  handover(isDamaged = false): VfsHandover {
    return packVfs(this.vfs, isDamaged);
  }

  has(endpoint: Endpoint): boolean {
    return this.vfs.processes.has(endpoint);
  }

  endpoints(): Endpoint[] {
    return [...this.vfs.processes.keys()];
  }

  fromClient(line: number, event: ClientEvent): void {
    this.vfs.attachments.apply(line, event);
  }

  /** Wakes the calls that wait for `awaited`, such as a terminal. */
  ready(awaited: object): void {
    this.vfs.waiting.changed(awaited);
    this.vfs.waiting.revive();
  }

  /** Returns waiting calls to IPC, so that VFS owes no reply. Only while servers are paused. */
  putBackWaiting(): void {
    this.vfs.waiting.putBack();
    // A replica created now has no pending lookups either.
    this.vfs.proc.forget();
    this.vfs.folders.forget();
  }

  deviceContacts(): DeviceContacts {
    return this.vfs.attached.registry.contacts();
  }

  /** After `putBackWaiting`: see `DeviceRegistry.reconnect`. */
  reconnectDevices(contacts: DeviceContacts): void {
    this.vfs.attached.registry.reconnect(contacts);
  }

  /** The container is unreachable: its devices give EIO until it is back. */
  nodeLost(index: number): void {
    this.vfs.attached.registry.nodeLost(index);
    this.vfs.folders.nodeLost(index);
    this.vfs.sockets.nodeLost(index);
  }

  nodeLeft(index: number): void {
    this.vfs.attached.registry.nodeLeft(index);
    this.vfs.folders.nodeLeft(index);
    this.vfs.sockets.nodeLost(index);
  }

  /** For resolving the names of the DRVM's nodes. */
  setNodes(nodes: readonly (readonly [index: number, name: string])[]): void {
    this.vfs.sockets.nodes = new Map(nodes);
  }

  usage(): { usedBytes: number; limitBytes: number; files: number } {
    const { tree, limitBytes } = this.vfs;
    return { usedBytes: tree.usedBytes, limitBytes, files: tree.count };
  }

  /** Whether the descriptor refers to a regular file on the DRVM's own disk. */
  isStored(process: Endpoint, fd: number): boolean {
    const descriptor = this.vfs.processes.get(process)?.find(fd, 0);
    if (typeof descriptor !== 'object') return false;
    const { inode } = descriptor.filp;
    return (
      inode.kind === FILE_REGULAR &&
      !(inode.ram || inode instanceof TextInode || inode instanceof ImportedInode)
    );
  }

  /** A limit below what is used only keeps files from growing. */
  setLimit(limitBytes: number): void {
    this.vfs.limitBytes = limitBytes;
  }

  /** @throws DrvsError if the host's disk fails */
  changeExtents(change: ExtentChange): void {
    this.paths.check(this.vfs.store.change(change), 'an extent', 'stored');
  }

  /** For replicas, which cannot repeat a read of a remote extent. */
  setPosition(process: Endpoint, fd: number, position: number): void {
    (this.vfs.processes.get(process)!.find(fd, 0) as Descriptor).filp.position = position;
  }

  /** Makes everything durable. @throws InsufficientResources or Internal when the host cannot. */
  sync(): void {
    this.paths.check(this.vfs.store.sync(null), 'the file system', 'stored');
  }

  /** `ask` is called when a process reads /proc; it must lead to `showProc`. */
  whenAsked(ask: () => void): void {
    this.vfs.proc.whenAsked = ask;
  }

  showProc(view: ProcView): void {
    const { proc } = this.vfs;
    proc.show(view, { ...this.usage(), ramBytes: this.vfs.tree.ramBytes });
    this.ready(proc);
  }

  /** Resolves a program relative to a directory descriptor. @returns it, or a negative status */
  programFor(endpoint: Endpoint, directory: number, path: Uint8Array): ProgramFile | number {
    return programFor(this.vfs, endpoint, directory, path);
  }

  showTerminal(number: number, id: number | null): void {
    this.system.showTerminal(number, id);
  }

  clearHostDevices(): void {
    this.system.clearHostDevices();
  }

  moveDevice(from: string, to: string): DeviceMoveProgress {
    return this.system.moveDevice(from, to);
  }
}
