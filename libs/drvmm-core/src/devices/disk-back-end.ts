import { EBADCALL, EINVAL, EIO, ENODEV, OK } from '../ipc/errors.js';
import { MAX_RIDING_BYTES } from '../ipc/message.js';
import type { BlockDevice } from './block-device.js';
import {
  DEV_CLOSE,
  DEV_FLUSH,
  DEV_OPEN,
  DEV_READ,
  DEV_WRITE,
  DEVICE_DURABLE,
  type DeviceReply,
  type DeviceRequest,
} from './device-protocol.js';

export interface DiskHost {
  /** @returns a negative status when the host cannot open it. */
  open(path: string, sizeBytes: number): Promise<BlockDevice | number>;
  reply(reply: DeviceReply, data: Uint8Array): void;
  /** A disk threw instead of returning a status. The caller gets EIO. */
  failed(error: unknown): void;
  /** It failed, and nothing has succeeded since: its state here may be damaged, so it must be plugged in again. */
  renew(device: number): void;
}

interface Disk {
  readonly path: string;
  readonly sizeBytes: number;
  opened: BlockDevice | null;
  /** Ends when all that was asked before has: what follows an opening or closing waits for it. */
  settled: Promise<unknown>;
  /** It has failed, and done nothing right since. */
  isSuspect: boolean;
  /** By numbers that are never used again, the oldest first. */
  readonly underWay: Map<number, Promise<void>>;
}

const NOTHING = new Uint8Array(0);

/**
 * The back end of the disks of one container. A request names its bytes by their place on the disk, so it can be made
 * again by another primary. Transfers run side by side; an opening ends after all that were in progress, so that none of a
 * former primary, whose callers have asked again, writes over what came later.
 */
export class DiskBackEnd {
  readonly #disks = new Map<number, Disk>();
  #calls = 0;

  constructor(private readonly host: DiskHost) {}

  /** @param id no other device of the container has it, nor had it. */
  plug(id: number, path: string, sizeBytes: number): void {
    const settled = Promise.resolve();
    this.#disks.set(id, { path, sizeBytes, opened: null, settled, isSuspect: false, underWay: new Map() });
  }

  has(id: number): boolean {
    return this.#disks.has(id);
  }

  /** The number of the oldest thing that is being done for a disk; 0: nothing. The same for long: it hangs. */
  underWay(id: number): number {
    const [oldest = 0] = this.#disks.get(id)?.underWay.keys() ?? [];
    return oldest;
  }

  /** @returns when the host's file is closed. */
  async unplug(id: number): Promise<void> {
    const disk = this.#disks.get(id);
    if (disk === undefined) return;
    this.#disks.delete(id);
    try {
      await this.#afterAll(disk, async () => {});
    } finally {
      // Also when what is known of the disk is damaged.
      await this.#close(disk);
    }
  }

  /** A request of the primary. `data` is copied. */
  request(asked: DeviceRequest, data: Uint8Array): void {
    const disk = this.#disks.get(asked.device);
    if (disk === undefined) {
      if (asked.kind !== DEV_CLOSE) this.#reply(asked, ENODEV);
    } else if (asked.kind === DEV_OPEN) {
      void this.#afterAll(disk, () =>
        this.#contain(disk, asked, async () => {
          const status = await this.#open(disk);
          this.#reply(asked, status);
          if (status !== OK && disk.isSuspect) this.host.renew(asked.device);
        }),
      );
    } else if (asked.kind === DEV_CLOSE) void this.#afterAll(disk, () => this.#close(disk));
    else {
      const bytes = data.slice();
      const transfer = disk.settled.then(() =>
        this.#contain(disk, asked, () => this.#transfer(disk, asked, bytes)),
      );
      this.#track(disk, transfer);
    }
  }

  async #contain(disk: Disk, asked: DeviceRequest, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.host.failed(error);
      this.#reply(asked, EIO);
      if (disk.isSuspect) this.host.renew(asked.device);
      disk.isSuspect = true;
    }
  }

  #afterAll(disk: Disk, work: () => Promise<void>): Promise<void> {
    const after = Promise.all([disk.settled, ...disk.underWay.values()]).then(work);
    disk.settled = after;
    this.#track(disk, after);
    return after;
  }

  #track({ underWay: inFlight }: Disk, work: Promise<void>): void {
    const call = ++this.#calls;
    inFlight.set(call, work);
    void work.finally(() => inFlight.delete(call));
  }

  async #open(disk: Disk): Promise<number> {
    if (disk.opened !== null) return OK;
    const opened = await this.host.open(disk.path, disk.sizeBytes);
    if (typeof opened === 'number') return opened;
    disk.opened = opened;
    return OK;
  }

  async #close(disk: Disk): Promise<void> {
    const { opened } = disk;
    disk.opened = null;
    try {
      await opened?.close();
    } catch (error) {
      this.host.failed(error);
    }
  }

  async #transfer(disk: Disk, asked: DeviceRequest, bytes: Uint8Array): Promise<void> {
    const { opened, sizeBytes } = disk;
    const { kind, offset, flags } = asked;
    const length = kind === DEV_READ ? asked.length : bytes.length;
    const isWithin = offset >= 0 && length >= 0 && length <= MAX_RIDING_BYTES && offset + length <= sizeBytes;
    // To be opened, and asked again.
    if (opened === null) {
      this.#reply(asked, EINVAL);
      return;
    }
    if (!Number.isSafeInteger(offset) || !Number.isInteger(length) || !isWithin)
      throw new Error(`a transfer of ${length} bytes at ${offset} of ${sizeBytes}`);
    let status: number;
    let payload = NOTHING;
    switch (kind) {
      case DEV_READ:
        payload = new Uint8Array(length);
        status = await opened.read(offset, payload);
        break;
      case DEV_WRITE:
        status = await opened.write(offset, bytes);
        if (status === OK && flags & DEVICE_DURABLE) status = await opened.flush();
        break;
      case DEV_FLUSH:
        status = await opened.flush();
        break;
      default:
        status = EBADCALL;
    }
    this.#reply(asked, status, payload);
    if (status === OK) disk.isSuspect = false;
  }

  #reply({ kind, device, request }: DeviceRequest, status: number, data = NOTHING): void {
    const isWhole = status === OK;
    this.host.reply(
      { kind, device, request, status: isWhole || status < OK ? status : EIO, readAt: 0, writeAt: 0 },
      isWhole ? data : NOTHING,
    );
  }
}
