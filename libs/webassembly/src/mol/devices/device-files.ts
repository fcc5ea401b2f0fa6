import { close, constants, fstat, open, read, type Stats, write } from 'node:fs';
import { DeviceBackEnd, type DeviceReply, ENODEV, MAX_RIDING_BYTES, OK } from '@drvs/drvmm-core';
import { statusOf } from './host-statuses.js';

const { O_NOCTTY, O_NONBLOCK, O_RDONLY, O_RDWR, O_WRONLY } = constants;
/** As much as may be done with it: a sensor may be read only, a printer written only. */
const ACCESSES = [O_RDWR, O_RDONLY, O_WRONLY] as const;

/**
 * Back ends over character devices and FIFOs of this host. They are opened so that neither reading nor writing waits:
 * the host says EAGAIN and is asked again, which costs nothing while nobody wants anything of the device.
 */
export class DeviceFiles {
  readonly backEnd: DeviceBackEnd;
  readonly #descriptors = new Map<number, { fd: number; room: Buffer }>();
  /** Devices for which the host is doing something. */
  readonly #busy = new Set<number>();

  /**
   * @param vet throws for a path that may not be opened.
   * @param failed hears of what is thrown where the host calls back: a driver's end, and not the container's.
   */
  constructor(
    reply: (reply: DeviceReply, data: Uint8Array) => void,
    vet: (path: string) => string,
    private readonly failed: (error: unknown) => void,
  ) {
    this.backEnd = new DeviceBackEnd({
      open: (device, path) => this.#open(device, vet(path), 0),
      read: (device, length) => this.#read(device, length),
      write: (device, bytes) => this.#write(device, bytes),
      close: (device) => this.#close(device),
      wakeLater: (device, ms) =>
        void setTimeout(
          this.#guarded(() => this.backEnd.due(device)),
          ms,
        ).unref(),
      reply,
    });
  }

  /** Whether a call to the host has not come back. It holds one of the few threads that all calls of this process share. */
  isBusy(device: number): boolean {
    return this.#busy.has(device);
  }

  #guarded<A extends unknown[]>(work: (...args: A) => void): (...args: A) => void {
    return (...args) => {
      try {
        work(...args);
      } catch (error) {
        this.failed(error);
      }
    };
  }

  /** For the host's reply about a device. */
  #awaited<A extends unknown[]>(device: number, work: (...args: A) => void): (...args: A) => void {
    this.#busy.add(device);
    return this.#guarded((...args: A) => {
      this.#busy.delete(device);
      work(...args);
    });
  }

  #open(device: number, path: string, attempt: number): void {
    const opened = (error: NodeJS.ErrnoException | null, fd: number) => {
      if (error === null) {
        this.#check(device, fd);
        return;
      }
      const mayElse = error.code === 'EACCES' || error.code === 'EROFS';
      if (mayElse && attempt + 1 < ACCESSES.length) this.#open(device, path, attempt + 1);
      else this.backEnd.hasOpened(device, statusOf(error));
    };
    open(path, ACCESSES[attempt]! | O_NONBLOCK | O_NOCTTY, this.#awaited(device, opened));
  }

  /** Asked of the open file, not of the path, behind which there may be another one by then. */
  #check(device: number, fd: number): void {
    const onStat = (error: NodeJS.ErrnoException | null, stat: Stats) => {
      if (error === null && (stat.isCharacterDevice() || stat.isFIFO())) {
        this.#descriptors.set(device, { fd, room: Buffer.alloc(MAX_RIDING_BYTES) });
        this.backEnd.hasOpened(device, OK);
        return;
      }
      const status = error === null ? ENODEV : statusOf(error);
      close(
        fd,
        this.#awaited(device, () => this.backEnd.hasOpened(device, status)),
      );
    };
    fstat(fd, this.#awaited(device, onStat));
  }

  #read(device: number, length: number): void {
    const { fd, room } = this.#descriptors.get(device)!;
    const done = (error: NodeJS.ErrnoException | null, count: number) => {
      // A copy: the room is used again.
      this.backEnd.hasRead(
        device,
        error === null ? Uint8Array.from(room.subarray(0, count)) : statusOf(error),
      );
    };
    read(fd, room, 0, length, null, this.#awaited(device, done));
  }

  #write(device: number, bytes: Uint8Array): void {
    const { fd } = this.#descriptors.get(device)!;
    const done = (error: NodeJS.ErrnoException | null, count: number) =>
      this.backEnd.hasWritten(device, error === null ? count : statusOf(error));
    write(fd, bytes, 0, bytes.length, null, this.#awaited(device, done));
  }

  #close(device: number): void {
    const descriptor = this.#descriptors.get(device);
    if (descriptor === undefined) return;
    this.#descriptors.delete(device);
    close(descriptor.fd, (error) => {
      if (error !== null) console.error(`closing device ${device}: ${error.message}`);
    });
  }
}
