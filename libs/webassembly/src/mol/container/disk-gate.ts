import type { DiskCounters } from '@drvs/contracts';
import { type Endpoint, type IpcKernel, type Message, TokenBucket, VFS } from '@drvs/drvmm-core';
import {
  FD,
  VFS_FDATASYNC,
  VFS_FETCH,
  VFS_FSYNC,
  VFS_MERGE,
  VFS_PREAD,
  VFS_PWRITE,
  VFS_READ,
  VFS_WRITE,
} from '../../abi/vfs-calls.js';

const MIB = 1_048_576;
const TRANSFERS: ReadonlySet<number> = new Set([
  VFS_READ,
  VFS_WRITE,
  VFS_PREAD,
  VFS_PWRITE,
  VFS_FETCH,
  VFS_MERGE,
  VFS_FSYNC,
  VFS_FDATASYNC,
]);

/**
 * Holds a DRVM to its disk rate. What VFS has moved to or from the disk is paid for afterwards: while there is a debt, transfers of
 * stored files wait in the IPC kernel, before VFS or a follower has seen them. Pipes, terminals and sockets go on.
 *
 * (A control group would stall the container's synchronous I/O, and with it the heartbeats to its peers.)
 */
export class DiskGate {
  readonly #bucket = new TokenBucket();
  #chargedBytes = 0;
  #closed: { sinceMs: number; timer: NodeJS.Timeout } | null = null;
  #heldMs = 0;

  constructor(
    private readonly ipc: IpcKernel,
    private readonly disk: Readonly<DiskCounters>,
    private readonly isStored: (process: Endpoint, fd: number) => boolean,
  ) {}

  /** For how long somebody has waited. */
  get heldMs(): number {
    return this.#heldMs + (this.#closed === null ? 0 : performance.now() - this.#closed.sinceMs);
  }

  /** 0: no limit. Takes effect at once, also on those who wait. */
  setRate(mibPerSecond: number): void {
    this.#charge();
    this.#bucket.setRate(mibPerSecond * MIB, performance.now());
    this.#open();
  }

  /** Whether the server may have this message now. If not, a request comes again; what was merely sent is dropped. */
  admits(server: Endpoint, message: Message, data: Uint8Array): boolean {
    if (!this.#bucket.isLimited || server !== VFS || !TRANSFERS.has(message.type)) return true;
    this.#charge();
    const nowMs = performance.now();
    const waitMs = this.#bucket.waitMs(nowMs);
    if (waitMs === 0 && this.#closed === null) return true;
    if (!this.isStored(message.source, message.words[FD]!)) return true;
    this.ipc.postpone(VFS, message, data);
    this.#closed ??= { sinceMs: nowMs, timer: setTimeout(() => this.#open(), Math.ceil(waitMs)).unref() };
    return false;
  }

  #charge(): void {
    const bytes = this.disk.readBytes + this.disk.writtenBytes;
    this.#bucket.spend(bytes - this.#chargedBytes);
    this.#chargedBytes = bytes;
  }

  #open(): void {
    if (this.#closed === null) return;
    clearTimeout(this.#closed.timer);
    this.#heldMs = this.heldMs;
    this.#closed = null;
    this.ipc.primaryChange.resumePostponed();
  }
}
