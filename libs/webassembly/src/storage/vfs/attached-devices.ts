/** Devices of hosts that the DRVM has been given (MINIX's device.c). */
import { valueOr } from '@drvs/contracts';
import {
  DEV_ANNOUNCE,
  DEV_REPLY,
  DeviceAnnouncement,
  DeviceRegistry,
  type DevicesHandover,
  type DiskRequest,
  EAGAIN,
  FIRST_ATTACHED_DEVICE,
  Message,
  putRequest,
  readReply,
  SUSPENDED,
  SYSTASK,
} from '@drvs/drvmm-core';
import type { ServerPort } from '../../abi/server.js';
import { FD_NONBLOCK } from '../../abi/vfs-calls.js';
import { FIRST_TERMINAL_DEVICE } from './device-numbers.js';
import type { Filp } from './filedes.js';
import type { WaitingCalls } from './waiting-calls.js';

const NOTHING = new Uint8Array(0);

/** Whether an inode's device is one that a host has, and not one of every DRVM's own. */
export function isAttached(device: number): boolean {
  return device >= FIRST_ATTACHED_DEVICE && device < FIRST_TERMINAL_DEVICE;
}

export interface AttachedDevicesHost {
  readonly port: ServerPort;
  /** @param diskBytes undefined: it is no disk. */
  plugged(device: number, name: string, diskBytes: number | undefined): void;
  unplugged(device: number, name: string): void;
  /** Those who wait for a device are asked again when it has something. */
  readonly waiting: WaitingCalls;
}

/**
 * VFS's hand on devices whose back ends are drivers on other nodes, or on this one: what processes ask is asked of the
 * registry, and asked again whenever that says that something has changed.
 *
 *   process ──READ──▶ VFS ──▶ DeviceRegistry ──DEV_READ──▶ system task of the node ──▶ host
 *           ◀─────────────── again ◀── changed ◀─DEV_REPLY─┘
 */
export class AttachedDevices {
  readonly #host: AttachedDevicesHost;
  /** `restore` replaces it. */
  registry: DeviceRegistry;
  readonly #message = new Message();

  constructor(host: AttachedDevicesHost) {
    this.#host = host;
    this.registry = this.#makeRegistry();
  }

  #makeRegistry(handover?: DevicesHandover): DeviceRegistry {
    const { port } = this.#host;
    return new DeviceRegistry(
      {
        send: (index, request, data) => {
          putRequest(this.#message, request);
          port.post(SYSTASK(index), this.#message, data);
        },
        plugged: (device, name, diskBytes) => this.#host.plugged(device, name, diskBytes),
        unplugged: (device, name) => this.#host.unplugged(device, name),
        // At once: the registry reports a failure only to those who ask before this returns.
        changed: (device) => {
          this.#host.waiting.changed(device);
          this.#host.waiting.revive();
        },
      },
      handover,
    );
  }

  /** @returns whether the message was about devices. */
  take(message: Message, data: Uint8Array): boolean {
    const { type, source } = message;
    if (type !== DEV_REPLY && type !== DEV_ANNOUNCE) return false;
    const index = SYSTASK(0) - source;
    // Processes have no such call.
    if (index < 0) return false;
    if (type === DEV_REPLY) this.registry.reply(index, readReply(message), data);
    else {
      const announcement = DeviceAnnouncement.safeParse(parse(data));
      if (announcement.success) this.registry.announce(index, announcement.data);
      else console.error(`container ${index} announced invalid devices: ${announcement.error.message}`);
    }
    return true;
  }

  /** @returns OK: then it is to be installed; a status; or SUSPENDED. */
  open(device: number, isExclusive: boolean, request: Message, data: Uint8Array): number {
    const status = this.registry.open(device, isExclusive);
    if (status === SUSPENDED) this.#host.waiting.add(device, request, data);
    return status;
  }

  /** Whether it cannot be opened now by one who does not wait: then why. */
  refusal(device: number): number {
    const status = this.registry.open(device, false);
    return status === SUSPENDED ? 0 : status;
  }

  /** @returns the bytes, which are the caller's until the next call; 0, a status, or SUSPENDED. */
  read({ inode, flags }: Filp, length: number, request: Message, data: Uint8Array): Uint8Array | number {
    const outcome = this.registry.read(inode.device, length);
    if (outcome !== SUSPENDED) return outcome;
    if (flags & FD_NONBLOCK) return EAGAIN;
    this.#host.waiting.add(inode.device, request, data);
    return SUSPENDED;
  }

  write({ inode, flags }: Filp, request: Message, data: Uint8Array): number {
    const isAtOnce = (flags & FD_NONBLOCK) !== 0;
    const outcome = this.registry.write(inode.device, request.source, data, isAtOnce);
    if (outcome === SUSPENDED) this.#host.waiting.add(inode.device, request, data);
    return outcome;
  }

  /** @param wanted lies within the disk. @returns the bytes; the count of those written; OK; a status; or SUSPENDED. */
  transfer(device: number, wanted: DiskRequest, request: Message, data?: Uint8Array): Uint8Array | number {
    const outcome = this.registry.transfer(device, request.source, wanted, data);
    if (outcome === SUSPENDED) this.#host.waiting.add(device, request, data ?? NOTHING);
    return outcome;
  }

  restore(handover: DevicesHandover): void {
    this.registry = this.#makeRegistry(handover);
  }
}

function parse(data: Uint8Array): unknown {
  return valueOr(() => JSON.parse(Buffer.from(data).toString('utf8')), undefined);
}
