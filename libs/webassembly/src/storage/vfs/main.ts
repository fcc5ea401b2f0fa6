import {
  type Endpoint,
  INTERRUPT_MESSAGE,
  type Message,
  NOTIFY_MESSAGE,
  SUSPENDED,
  VFS,
} from '@drvs/drvmm-core';
import type { Server, ServerPort } from '../../abi/server.js';
import { EBADCALL, EIO, EMFILE, ENOSPC } from '../../abi/statuses.js';
import { FD, VFS_READ } from '../../abi/vfs-calls.js';
import { ExtentStore } from '../extents/extent-store.js';
import type { Geometry } from '../extents/format.js';
import { AttachedDevices } from './attached-devices.js';
import { VfsControl } from './control.js';
import type { DeviceDrivers } from './device.js';
import type { Descriptor, ProcessFiles } from './filedes.js';
import { unpackVfs, type VfsHandover } from './handover.js';
import { HostFolders, type ImportedInode } from './host-folders.js';
import { AWAITS_NAMES } from './inode.js';
import { InodeTree } from './inode-tree.js';
import type { Lessor } from './lease.js';
import { AWAITS_PROC, VfsState } from './state.js';
import type { BackingStore } from './store.js';
import { table } from './table.js';
import { WaitingCalls } from './waiting-calls.js';

export interface VfsOptions {
  port: ServerPort;
  store: BackingStore;
  geometry?: Geometry;
  devices: DeviceDrivers;
  /** Bytes that all files may occupy (the DRVM's disk). */
  limitBytes: number;
  /** What the former primary had open: this VFS goes on where that one stopped. */
  handover?: VfsHandover;
  /** Without one, no node caches files. */
  lessor?: Lessor;
  /** The index of a process's node. Without it, all bytes of pipes pass through VFS. */
  placeOf?(process: Endpoint): number | undefined;
  /** A device of a host has come or gone. */
  onDevice?(isThere: boolean, path: string): void;
  /** A process has run into a limit. */
  onLimited?(endpoint: Endpoint, text: string): void;
  /** A call has met a damaged page. @returns whether it is retried after a repair, and so gets no reply now */
  awaitsRepair?(message: Message, data: Uint8Array): boolean;
  /** The same for a call that waits for a remote extent, or for room in the store. */
  awaitsExtents?(message: Message, data: Uint8Array): boolean;
  /** A read that replicas cannot repeat has moved the position of a descriptor. */
  onMoved?(process: Endpoint, fd: number, position: number): void;
}

/**
 * VFS: the one file name space of a DRVM. Requests come from processes on any of its nodes; a process is known here
 * by its endpoint, which it keeps when it migrates, and so do its open files.
 *
 *   message ──▶ table[type] ──▶ open · read-write · link · stadir · protect · misc · select
 *                                   │ look-ups (path)        │ metadata             │ data
 *                                   ▼                        ▼                      ▼
 *                               descriptors (filedes)    InodeTree ◀─ replay ─  FileStore
 *                                                            └── record ──────────▶ (journal, pages)
 *
 * Every call gets its reply within `onMessage`, except one that must be durable first, and one that
 * waits for a pipe or a device: that is served again when there is something (waiting-calls).
 */
export class VfsServer implements Server {
  readonly endpoint: Endpoint = VFS;
  readonly control: VfsControl;
  /** Its tables. */
  readonly state: VfsState;
  readonly #onLimited: VfsOptions['onLimited'];
  readonly #awaitsRepair: VfsOptions['awaitsRepair'];
  readonly #awaitsExtents: VfsOptions['awaitsExtents'];
  readonly #onMoved: VfsOptions['onMoved'];

  /** Loads the tree. @throws DrvsError naming the file when what is stored is damaged. */
  constructor({
    port,
    store: backing,
    geometry,
    devices,
    limitBytes,
    handover,
    lessor,
    placeOf,
    onDevice,
    onLimited,
    awaitsRepair,
    awaitsExtents,
    onMoved,
  }: VfsOptions) {
    const store = new ExtentStore(backing, new InodeTree(), geometry);
    this.#awaitsExtents = awaitsExtents;
    this.#onMoved = onMoved;
    this.#awaitsRepair = awaitsRepair;
    this.#onLimited = onLimited;
    const waiting = new WaitingCalls(port, ({ message, data }) => this.#serve(message, data));
    const attached = new AttachedDevices({
      port,
      waiting,
      plugged: (device, name, diskBytes) => {
        const path = this.control.system.plug(device, name, diskBytes);
        if (path !== null) onDevice?.(true, path);
      },
      unplugged: (device, name) => {
        const path = this.control.system.unplug(device, name);
        if (path !== null) onDevice?.(false, path);
      },
    });
    const folders = new HostFolders({
      port,
      waiting,
      plugged: (name, root) => {
        const path = this.control.system.mountFolder(name, root);
        if (path !== null) onDevice?.(true, path);
      },
      unplugged: (name) => {
        const path = this.control.system.unmountFolder(name);
        if (path !== null) onDevice?.(false, path);
      },
    });
    this.state = new VfsState(port, store, devices, attached, folders, waiting, limitBytes, lessor, placeOf);
    this.state.onLimited = onLimited;
    this.control = new VfsControl(this.state);
    const { tree } = this.state;
    store.load({
      apply: (record) => tree.apply(record),
      contents() {
        const contents = tree.contents();
        for (const { number, content = number, size, isInRam } of handover?.orphans ?? [])
          if (!isInRam) contents.set(content, size);
        return contents;
      },
      takeAttributes: (take) => tree.takeAllAttributes(take),
      hasNewSize: () => tree.hasNewSize,
      records: () => tree.records(),
    });
    if (handover !== undefined) unpackVfs(this.state, handover);
    tree.onFreed = (content) => (this.state.exporting ?? store).discard(content);
    this.control.system.createDefaults();
    this.control.system.mountAll();
    if (handover === undefined) this.control.system.clearStale();
  }

  onMessage(message: Message, data: Uint8Array): void {
    if (message.type === INTERRUPT_MESSAGE) {
      this.state.waiting.interrupt(message.source);
      this.state.attached.registry.gone(message.source);
      this.state.folders.gone(message.source);
      return;
    }
    if (message.type === NOTIFY_MESSAGE) {
      this.state.port.notify(message.source);
      return;
    }
    const { attached, folders, sockets, waiting } = this.state;
    // Who asks anew has given up a select, even if word of that is still on its way from another node.
    if (waiting.pollers.size > 0) waiting.pollers.remove(message.source);
    const isOfContainer =
      attached.take(message, data) || folders.take(message, data) || sockets.take(message, data);
    if (!isOfContainer) this.#serve(message, data);
    waiting.revive();
    attached.registry.continueCopies();
  }

  /** @returns whether the call has its reply. */
  #serve(message: Message, data: Uint8Array): boolean {
    const state = this.state;
    const { reply } = state;
    const { source } = message;
    reply.clear();
    state.ride = undefined;
    const process = state.processes.get(source);
    const call = table[message.type];
    const { failedReads, detours, waits } = state.store;
    const result = process && call ? call(state, process, message, data) : EBADCALL;
    if (result === SUSPENDED) return false;
    if (state.store.detours !== detours) {
      state.port.isOwn();
      if (result < 0 && state.store.waits !== waits && this.#awaitsExtents?.(message, data)) return false;
      if (result > 0 && message.type === VFS_READ) this.#moved(process!, message.words[FD]!);
    }
    if (result === EIO && state.store.failedReads !== failedReads) {
      // Replicas have the page, and would do what has not been done here.
      state.port.isOwn();
      if (this.#awaitsRepair?.(message, data)) return false;
    }
    if (result === AWAITS_PROC) {
      state.waiting.add(state.proc, message, data);
      state.proc.refresh(source);
      return false;
    }
    if (result === AWAITS_NAMES) {
      state.folders.awaitNames(state.lookup.awaited as ImportedInode, message, data);
      return false;
    }
    state.folders.gone(source);
    if (result === EMFILE && process)
      this.#onLimited?.(source, `has ${process.count} files open, which is its limit`);
    if (result === ENOSPC) this.#onLimited?.(source, 'has no disk space left');
    reply.type = result;
    state.port.reply(source, reply, state.ride);
    return true;
  }

  #moved(process: ProcessFiles, fd: number): void {
    this.#onMoved?.(process.endpoint, fd, (process.find(fd, 0) as Descriptor).filp.position);
  }

  onCancelled(caller: Endpoint): void {
    this.state.waiting.gone(caller);
    this.state.attached.registry.gone(caller);
    this.state.folders.gone(caller);
  }
}
