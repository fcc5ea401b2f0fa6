import { DEVICES_PER_CONTAINER } from '@drvs/contracts';
import { z } from 'zod';
import { EBUSY, EINVAL, EIO, ENODEV, OK, SUSPENDED } from '../ipc/errors.js';
import { MAX_RIDING_BYTES } from '../ipc/message.js';
import {
  DEV_CANCEL,
  DEV_CLOSE,
  DEV_FLUSH,
  DEV_OPEN,
  DEV_READ,
  DEV_WRITE,
  DEVICE_AFRESH,
  DEVICE_AT_ONCE,
  DEVICE_KEPT,
  type DeviceReply,
  type DeviceRequest,
} from './device-protocol.js';
import { DiskCopy } from './disk-copy.js';
import { type DiskRequest, DiskTransfers } from './disk-transfers.js';

/** Numbers below are those of devices that every DRVM has. */
export const FIRST_ATTACHED_DEVICE = 16;
/** Fetched for one who only asks whether there is something. */
const GLANCE_BYTES = 4096;
/** A writer that is gone. */
const NOBODY = -1;
/** Who copies disks. */
const COPIER = -2;
/** A lost primary may have made so many requests more than its replica knows of. Their replies must match no later request. */
const REQUESTS_AHEAD = 2 ** 16;
const MAX_REQUEST = 0x7fff_ffff;

/** What a back end's container says of its devices. */
export const DeviceAnnouncement = z.object({
  /** Of the container's process: another one knows nothing of what this one did. */
  life: z.string().max(64),
  /** `name` is the node's and the device's own, with a slash between. */
  devices: z
    .array(
      z.object({
        id: z.int().min(1),
        name: z.string().regex(/^[a-z0-9-]{1,63}\/[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/),
        /** Of disks: their size. */
        diskBytes: z.int().min(0).optional(),
      }),
    )
    .max(DEVICES_PER_CONTAINER),
});
export type DeviceAnnouncement = z.infer<typeof DeviceAnnouncement>;

/** What a device's bytes come from: a back end, as its container has announced it. */
const BackEnd = z.object({
  index: z.int(),
  life: z.string(),
  id: z.int(),
  name: z.string(),
  diskBytes: z.int().optional(),
});
type BackEnd = z.infer<typeof BackEnd>;

const AttachedDevice = z.object({
  number: z.int().min(FIRST_ATTACHED_DEVICE),
  name: z.string(),
  diskBytes: z.int().optional(),
  back: BackEnd,
  isExclusive: z.boolean(),
  /** null: nobody has read it. */
  readAt: z.number().nullable(),
  /** Fetched but not yet read, in Base64: a reader that was notified of it must find it. */
  buffered: z.string().default(''),
  hasEnded: z.boolean().default(false),
  writeAt: z.number(),
  writing: z.object({ caller: z.int(), length: z.int(), outcome: z.int().nullable() }).nullable(),
});

/** What goes from one primary to the next. Open counts are rebuilt there. */
export const DevicesHandover = z.object({
  nextNumber: z.int(),
  nextRequest: z.int(),
  devices: z.array(AttachedDevice),
});
export type DevicesHandover = z.infer<typeof DevicesHandover>;

/** What a registry knows of its back ends and a handover leaves out. Devices that are in neither list await an announcement. */
export interface DeviceContacts {
  readonly nextRequest: number;
  readonly heard: readonly number[];
  readonly lost: readonly number[];
}

export interface DeviceRegistryHost {
  /** To the back ends of container `index`. */
  send(index: number, request: DeviceRequest, data: Uint8Array): void;
  /** @param diskBytes undefined: it is no disk. */
  plugged(number: number, name: string, diskBytes: number | undefined): void;
  unplugged(number: number, name: string): void;
  /** Calls that wait for the device are to be made again. */
  changed(number: number): void;
}

export interface DeviceMoveProgress {
  readonly copiedBytes: number;
  readonly sizeBytes: number;
  readonly isDone: boolean;
}

interface DiskMove {
  readonly from: Front;
  readonly to: Front;
  readonly copy: DiskCopy;
  piece: Uint8Array;
}

/** The move of a character device. */
interface Switch {
  readonly from: Front;
  readonly to: Front;
  /** Calls wait while the old back end reports how far it wrote, and gives up what it has read ahead. */
  isSettling: boolean;
}

interface Writing {
  caller: number;
  readonly length: number;
  /** Bytes taken, or why none were; null: not known yet. */
  outcome: number | null;
  readonly request: number;
}

const NOTHING = new Uint8Array(0);

/** One device as its users see it. */
class Front {
  users = 0;
  isExclusive = false;
  /** awaited: the primary has moved here, and the back end's container has not been heard since. */
  contact: 'heard' | 'awaited' | 'lost' = 'heard';
  link: 'closed' | 'opening' | 'open' = 'closed';
  /** Read from the back end, and by nobody yet. */
  buffer: Uint8Array = NOTHING;
  /** Of the byte after those in `buffer`; null: wherever the device is when it is opened. */
  fetchAt: number | null = null;
  hasEnded = false;
  writeAt = 0;
  writing: Writing | null = null;
  /** Requests in progress; 0: none. */
  opening = 0;
  fetching = 0;
  /** Why the last opening or fetch failed, while those who wait for it get the error. */
  failure: { kind: number; status: number } | null = null;
  /** null: it is no disk. */
  readonly transfers: DiskTransfers | null;

  constructor(
    readonly number: number,
    readonly name: string,
    readonly diskBytes: number | undefined,
    public back: BackEnd,
  ) {
    this.transfers = diskBytes === undefined ? null : new DiskTransfers();
  }

  failureOf(...kinds: number[]): number {
    return this.failure !== null && kinds.includes(this.failure.kind) ? this.failure.status : OK;
  }
}

/**
 * The devices of a DRVM as its processes see them, kept on the primary: which there are, who uses them, and how far each has
 * been read and written. The bytes come from the back ends (DeviceBackEnd) on the nodes where the devices are.
 *
 *   announced ──▶ plugged ◀──────────────┐ announced again by the same incarnation
 *                   │  └─ node lost ──▶ EIO
 *                   ▼
 *               unplugged: its number is never given again, so who still has it open gets ENODEV
 *
 * Every call returns at once: bytes, a count, a status, or SUSPENDED: then it is to be made again when `changed` says so.
 * A call has no effect until it succeeds, besides that what it needs is asked of the back end; so one that waits may be
 * forgotten at any time, and made again at another primary.
 *
 * Invariants: a device's bytes go to its readers in order and once, also over a move of the primary and a lost link; a writer is
 * given n exactly when the device has taken n bytes, and EIO when that cannot be known; per device at most one opening,
 * one fetch and one write are in progress, so what is kept is bounded.
 */
export class DeviceRegistry {
  readonly #fronts = new Map<number, Front>();
  readonly #moves: DiskMove[] = [];
  readonly #switches: Switch[] = [];
  readonly #dueCopies = new Set<DiskMove>();
  #nextNumber: number;
  #nextRequest: number;

  constructor(
    private readonly host: DeviceRegistryHost,
    handover?: DevicesHandover,
  ) {
    this.#nextNumber = handover?.nextNumber ?? FIRST_ATTACHED_DEVICE;
    this.#nextRequest = handover?.nextRequest ?? 1;
    for (const device of handover?.devices ?? []) {
      const front = new Front(device.number, device.name, device.diskBytes, device.back);
      front.contact = 'awaited';
      front.isExclusive = device.isExclusive;
      front.buffer = Buffer.from(device.buffered, 'base64');
      front.fetchAt = device.readAt === null ? null : device.readAt + front.buffer.length;
      front.hasEnded = device.hasEnded;
      front.writeAt = device.writeAt;
      if (device.writing !== null) front.writing = { ...device.writing, request: 0 };
      this.#fronts.set(front.number, front);
    }
  }

  /** For another primary. There, `reopened` restores the open counts. */
  handover(): DevicesHandover {
    return {
      nextNumber: this.#nextNumber,
      nextRequest: this.#nextRequest,
      devices: [...this.#fronts.values()].map((front) => {
        const { number, name, diskBytes, back, isExclusive } = front;
        const { buffer, fetchAt, hasEnded, writeAt, writing } = front;
        return {
          number,
          name,
          diskBytes,
          back,
          isExclusive,
          readAt: fetchAt === null ? null : fetchAt - buffer.length,
          buffered: Buffer.from(buffer).toString('base64'),
          hasEnded,
          writeAt,
          writing: writing && { caller: writing.caller, length: writing.length, outcome: writing.outcome },
        };
      }),
    };
  }

  contacts(): DeviceContacts {
    const numbersOf = (contact: Front['contact']) =>
      [...this.#fronts.values()].filter((front) => front.contact === contact).map(({ number }) => number);
    return { nextRequest: this.#nextRequest, heard: numbersOf('heard'), lost: numbersOf('lost') };
  }

  /**
   * Forgets all requests and moves that are in progress, and opens the devices again, as a new primary does. A registry and a copy
   * made from its `handover` are in the same state afterwards. No call may be waiting.
   */
  reconnect({ nextRequest, heard, lost }: DeviceContacts): void {
    const fronts = [...this.#fronts.values()];
    for (const front of fronts) front.contact = 'awaited';
    for (const front of fronts) this.#giveUpMove(front);
    this.#nextRequest = ((nextRequest + REQUESTS_AHEAD) % MAX_REQUEST) + 1;
    for (const front of fronts) {
      if (front.users === 0) this.#release(front);
      front.link = 'closed';
      front.opening = 0;
      front.fetching = 0;
      front.transfers?.clear();
      front.writing &&= { ...front.writing, request: 0 };
      if (lost.includes(front.number)) front.contact = 'lost';
      else if (heard.includes(front.number)) this.#heard(front);
    }
  }

  /** The devices that container `index` announces. It repeats that whenever the primary changes. */
  announce(index: number, { life, devices }: DeviceAnnouncement): void {
    const fresh = new Map(devices.map((device) => [device.id, device]));
    for (const front of [...this.#fronts.values()]) {
      const { back } = front;
      if (back.index !== index) continue;
      const known = fresh.get(back.id);
      if (back.life === life && known?.name === back.name && known.diskBytes === back.diskBytes) {
        fresh.delete(back.id);
        this.#heard(front);
      } else this.#unplug(front);
    }
    for (const { id, name, diskBytes } of fresh.values()) {
      const front = new Front(this.#nextNumber++, name, diskBytes, { index, life, id, name, diskBytes });
      this.#fronts.set(front.number, front);
      // Its users under a former primary are gone.
      this.#ask(front, DEV_CLOSE);
      this.host.plugged(front.number, name, diskBytes);
    }
  }

  /** The container does not respond; it may return. */
  nodeLost(index: number): void {
    for (const front of [...this.#fronts.values()]) {
      if (front.back.index !== index || front.contact === 'lost') continue;
      this.#giveUpMove(front);
      front.contact = 'lost';
      front.link = 'closed';
      front.opening = 0;
      front.fetching = 0;
      const { writing } = front;
      if (writing?.caller === NOBODY) front.writing = null;
      else if (writing !== null) writing.outcome ??= EIO;
      front.transfers?.fail(EIO);
      this.host.changed(front.number);
    }
  }

  /** The container has left the DRVM, and its devices with it. */
  nodeLeft(index: number): void {
    for (const front of [...this.#fronts.values()]) if (front.back.index === index) this.#unplug(front);
  }

  #heard(front: Front): void {
    if (front.contact === 'heard') return;
    front.contact = 'heard';
    if (front.users > 0) this.#open(front);
    else this.#ask(front, DEV_CLOSE);
    this.host.changed(front.number);
  }

  #unplug(front: Front): void {
    this.#giveUpMove(front);
    this.#fronts.delete(front.number);
    this.host.unplugged(front.number, front.name);
    this.host.changed(front.number);
  }

  /** @returns OK: then `opened` is to be called; ENODEV, EBUSY, EIO, why the host cannot open it, or SUSPENDED. */
  open(number: number, isExclusive: boolean): number {
    const front = this.#fronts.get(number);
    if (front === undefined) return ENODEV;
    if (front.users > 0 && (isExclusive || front.isExclusive)) return EBUSY;
    const failure = front.failureOf(DEV_OPEN);
    if (failure !== OK) return failure;
    if (front.contact === 'lost') return EIO;
    if (front.link === 'open') return OK;
    this.#open(front);
    return SUSPENDED;
  }

  opened(number: number, isExclusive: boolean): void {
    const front = this.#fronts.get(number);
    if (front === undefined) return;
    front.users++;
    front.isExclusive = isExclusive;
  }

  /** One who had it open at the former primary. */
  reopened(number: number): void {
    const front = this.#fronts.get(number);
    if (front !== undefined) front.users++;
  }

  closed(number: number): void {
    const front = this.#fronts.get(number);
    if (front === undefined || --front.users > 0) return;
    this.#release(front);
  }

  /** `caller` waits no longer: what was written for it is nobody's. */
  gone(caller: number): void {
    for (const front of this.#fronts.values()) {
      const { writing } = front;
      front.transfers?.gone(caller);
      this.#moveOf(front)?.copy.gone(caller);
      if (writing?.caller !== caller) continue;
      if (writing.outcome !== null) {
        front.writing = null;
        this.host.changed(front.number);
      } else {
        writing.caller = NOBODY;
        if (front.contact === 'heard') this.#ask(front, DEV_CANCEL);
      }
    }
  }

  /** @returns the bytes, valid until the next call; 0 at the end; a status; or SUSPENDED. */
  read(number: number, length: number): Uint8Array | number {
    const front = this.#fronts.get(number);
    if (front === undefined) return ENODEV;
    if (length === 0) return 0;
    if (front.buffer.length > 0) {
      const taken = front.buffer.subarray(0, length);
      front.buffer = front.buffer.subarray(taken.length);
      return taken;
    }
    if (front.hasEnded) {
      front.hasEnded = false;
      return 0;
    }
    return this.#fetch(front, length);
  }

  /** @returns how many bytes `read` would give at once (1 where it would give an end or an error), or SUSPENDED. */
  readable(number: number): number {
    const front = this.#fronts.get(number);
    if (front === undefined || front.hasEnded) return 1;
    if (front.buffer.length > 0) return front.buffer.length;
    return this.#fetch(front, GLANCE_BYTES) === SUSPENDED ? SUSPENDED : 1;
  }

  #fetch(front: Front, length: number): number {
    const failure = front.failureOf(DEV_OPEN, DEV_READ);
    if (failure !== OK) return failure;
    if (front.contact === 'lost') return EIO;
    if (front.link !== 'open') this.#open(front);
    else if (front.fetching === 0) {
      front.fetching = this.#ask(front, DEV_READ, {
        offset: front.fetchAt ?? 0,
        length: Math.min(length, MAX_RIDING_BYTES),
      });
    }
    return SUSPENDED;
  }

  /** Asked again by the same caller with the same bytes, it is the same write. @returns bytes taken, a status, or SUSPENDED. */
  write(number: number, caller: number, data: Uint8Array, isAtOnce = false): number {
    const front = this.#fronts.get(number);
    if (front === undefined) return ENODEV;
    const { writing } = front;
    if (writing !== null && writing.caller === caller && writing.outcome !== null) {
      front.writing = null;
      if (writing.length === data.length) return writing.outcome;
    }
    if (data.length === 0) return 0;
    const failure = front.failureOf(DEV_OPEN);
    if (failure !== OK) return failure;
    if (front.contact === 'lost') return EIO;
    if (front.writing !== null) return SUSPENDED;
    if (front.link !== 'open') {
      this.#open(front);
      return SUSPENDED;
    }
    const flags = isAtOnce ? DEVICE_AT_ONCE : 0;
    const request = this.#ask(front, DEV_WRITE, { offset: front.writeAt, flags }, data);
    front.writing = { caller, length: data.length, outcome: null, request };
    return SUSPENDED;
  }

  /**
   * Reads, writes or flushes a disk; what is wanted lies within it. Asked again by the same caller it is the same transfer.
   * @returns the bytes, which are the caller's; the count of those written; OK; a status; or SUSPENDED.
   */
  transfer(
    number: number,
    caller: number,
    wanted: DiskRequest,
    data: Uint8Array = NOTHING,
  ): Uint8Array | number {
    const front = this.#fronts.get(number);
    if (front === undefined || front.transfers === null) return ENODEV;
    const move = this.#moves.find(({ from }) => from === front);
    if (move === undefined) return this.#transfer(front, caller, wanted, data);
    const { copy, to } = move;
    if (wanted.kind !== DEV_WRITE) {
      const isHeld = copy.isSettling && !front.transfers.has(caller);
      return isHeld ? SUSPENDED : this.#transfer(front, caller, wanted, data);
    }
    if (!copy.begin(caller, wanted)) return SUSPENDED;
    if (!copy.isHalfDone(caller)) {
      const outcome = this.#transfer(front, caller, wanted, data);
      if (outcome === SUSPENDED) return SUSPENDED;
      if (typeof outcome === 'number' && outcome < 0) copy.gone(caller);
      if (!copy.halfDone(caller)) {
        copy.ended(caller);
        this.#copyLater(move);
        return outcome;
      }
    }
    const outcome = this.#transfer(to, caller, wanted, data);
    if (outcome === SUSPENDED) return SUSPENDED;
    copy.ended(caller);
    // Its own disk has it: only the move has failed.
    if (outcome !== wanted.length) this.#giveUpMove(front);
    else this.#copyLater(move);
    return wanted.length;
  }

  #transfer(front: Front, caller: number, wanted: DiskRequest, data: Uint8Array): Uint8Array | number {
    const transfers = front.transfers!;
    const outcome = transfers.take(caller, wanted);
    if (outcome !== null) return outcome;
    const failure = front.failureOf(DEV_OPEN);
    if (failure !== OK) return failure;
    if (front.contact === 'lost') return EIO;
    if (wanted.offset + wanted.length > (front.back.diskBytes ?? 0)) return EIO;
    if (front.link !== 'open') this.#open(front);
    else transfers.begin(caller, wanted, this.#ask(front, wanted.kind, wanted, data));
    return SUSPENDED;
  }

  /**
   * Exchanges the back ends of device `number` and of `to`, which nobody uses: who has the first one open goes on, on the
   * other's back end. A disk is copied first. To be called again until it is done; what fails or moves the primary restarts.
   * @returns EINVAL: they are of different kinds, or `to` is smaller; EBUSY: `to` is in use; ENODEV; EIO
   */
  moveDevice(number: number, to: number): DeviceMoveProgress | number {
    const [source, target] = [this.#fronts.get(number), this.#fronts.get(to)];
    if (source === undefined || target === undefined) return ENODEV;
    if (source === target || (source.transfers === null) !== (target.transfers === null)) return EINVAL;
    const sizeBytes = source.diskBytes ?? 0;
    if (source.back.name === target.name) return { copiedBytes: sizeBytes, sizeBytes, isDone: true };
    if (source.transfers === null) {
      const status = this.#switchOver(source, target);
      return status === OK ? { copiedBytes: 0, sizeBytes, isDone: false } : status;
    }
    let move = this.#moves.find((each) => each.from === source && each.to === target);
    if (move === undefined) {
      if ((target.diskBytes ?? -1) < sizeBytes) return EINVAL;
      const status = this.#reserve(source, target);
      if (status !== OK) return status;
      move = { from: source, to: target, copy: new DiskCopy(sizeBytes), piece: NOTHING };
      this.#moves.push(move);
      this.#copyOn(move);
    } else if (move.copy.stage === 'ready') {
      move.copy.stage = 'settling';
      this.#copyOn(move);
    }
    return { copiedBytes: move.copy.at, sizeBytes, isDone: false };
  }

  /** The move is a user of both, and the only one of `to`. @returns OK, EBUSY or EIO */
  #reserve(from: Front, to: Front): number {
    if (to.users > 0 || (this.#moveOf(from) ?? this.#switchOf(from)) !== undefined) return EBUSY;
    if (from.contact !== 'heard' || to.contact !== 'heard') return EIO;
    from.users++;
    to.users++;
    to.isExclusive = true;
    return OK;
  }

  /** The first call opens the new device; a later one, when that is open, settles with the old. @returns a status */
  #switchOver(from: Front, to: Front): number {
    const begun = this.#switches.find((each) => each.from === from && each.to === to);
    if (begun === undefined) {
      const status = this.#reserve(from, to);
      if (status !== OK) return status;
      this.#switches.push({ from, to, isSettling: false });
      this.#open(to);
    } else if (to.link === 'closed' || (begun.isSettling && from.link === 'closed')) {
      this.#endSwitch(begun);
      return EIO;
    } else if (to.link === 'open' && !begun.isSettling) {
      begun.isSettling = true;
      this.#reopen(from);
    }
    return OK;
  }

  #switchOf(front: Front): Switch | undefined {
    return this.#switches.find(({ from, to }) => from === front || to === front);
  }

  #exchange(settled: Switch, readAhead: Uint8Array): void {
    const { from, to } = settled;
    [from.back, to.back] = [to.back, from.back];
    from.buffer = Buffer.concat([from.buffer, readAhead]);
    from.fetchAt = to.fetchAt;
    from.writeAt = to.writeAt;
    from.link = 'open';
    settled.isSettling = false;
    this.#endSwitch(settled);
  }

  #endSwitch(ended: Switch): void {
    const { from, to } = ended;
    this.#switches.splice(this.#switches.indexOf(ended), 1);
    if (ended.isSettling) this.#reopen(from);
    this.closed(to.number);
    this.closed(from.number);
    this.host.changed(from.number);
  }

  #moveOf(front: Front): DiskMove | undefined {
    return this.#moves.find(({ from, to }) => from === front || to === front);
  }

  /** When the reply to the current call has been sent. */
  #copyLater(move: DiskMove): void {
    this.#dueCopies.add(move);
    queueMicrotask(() => this.continueCopies());
  }

  /** A replicated server calls this after each message, so that the copies go on at the same point in all its instances. */
  continueCopies(): void {
    if (this.#dueCopies.size === 0) return;
    for (const move of this.#dueCopies) {
      this.#dueCopies.delete(move);
      if (this.#moves.includes(move)) this.#copyOn(move);
    }
  }

  #copyOn(move: DiskMove): void {
    const { from, to, copy } = move;
    const flush = { kind: DEV_FLUSH, offset: 0, length: 0, flags: 0 };
    for (;;) {
      const piece = { offset: copy.at, length: copy.length, flags: 0 };
      let outcome: Uint8Array | number = OK;
      switch (copy.stage) {
        case 'waiting':
          if (!copy.rewind()) copy.stage = 'flushing';
          else if (copy.next()) copy.stage = 'reading';
          else return;
          break;
        case 'reading':
          outcome = this.#transfer(from, COPIER, { kind: DEV_READ, ...piece }, NOTHING);
          if (typeof outcome === 'number') break;
          move.piece = outcome;
          copy.stage = 'writing';
          break;
        case 'writing':
          outcome = this.#transfer(to, COPIER, { kind: DEV_WRITE, ...piece }, move.piece);
          if (outcome === copy.length) copy.copied();
          // Those who wait to write there.
          if (outcome !== SUSPENDED) this.host.changed(from.number);
          break;
        case 'flushing':
          // Once while all goes on, so that the last one is short.
          outcome = this.#transfer(to, COPIER, flush, NOTHING);
          if (outcome === OK) copy.stage = 'ready';
          break;
        case 'ready':
          // Both have all, and go on so until whoever moves it asks again, who then sees to the old one.
          return;
        case 'settling':
          if (copy.hasWriters || !from.transfers!.isIdle) return;
          copy.stage = copy.rewind() ? 'waiting' : 'exchanging';
          break;
        case 'exchanging':
          outcome = this.#transfer(to, COPIER, flush, NOTHING);
          if (outcome !== OK) break;
          [from.back, to.back] = [to.back, from.back];
          this.#endMove(move);
          return;
      }
      if (outcome === SUSPENDED) return;
      if (typeof outcome === 'number' && outcome < 0) {
        this.#endMove(move);
        return;
      }
    }
  }

  #giveUpMove(front: Front): void {
    const move = this.#moveOf(front);
    if (move !== undefined) this.#endMove(move);
    const begun = this.#switchOf(front);
    if (begun !== undefined) this.#endSwitch(begun);
  }

  #endMove(move: DiskMove): void {
    this.#moves.splice(this.#moves.indexOf(move), 1);
    // Else the next move would take the reply to a write of this one for that to a later write of the same place.
    move.to.transfers?.clear();
    for (const { number, transfers } of [move.from, move.to]) {
      transfers?.gone(COPIER);
      this.closed(number);
      this.host.changed(number);
    }
  }

  /** Of container `index`, which the caller vouches for. */
  reply(index: number, reply: DeviceReply, data: Uint8Array): void {
    const front = [...this.#fronts.values()].find(
      ({ back }) => back.index === index && back.id === reply.device,
    );
    // No request has the number 0: a driver that says so has lost its memory.
    if (front === undefined || front.contact !== 'heard' || reply.request === 0) return;
    if (reply.kind === DEV_OPEN && reply.request === front.opening) this.#hasOpened(front, reply);
    else if (front.transfers !== null) {
      if (!front.transfers.ended(reply, data)) front.link = 'closed';
      this.#report(front, null);
    } else if (reply.kind === DEV_READ && reply.request === front.fetching)
      this.#hasFetched(front, reply, data);
    else if (reply.kind === DEV_WRITE && reply.request === front.writing?.request) {
      this.#hasWritten(front, front.writing, reply);
    }
    const move = this.#moveOf(front);
    if (move === undefined) return;
    // Those who write to both wait for the one that they know.
    if (front === move.to) this.host.changed(move.from.number);
    this.#copyOn(move);
  }

  #hasOpened(front: Front, { status, readAt, writeAt }: DeviceReply): void {
    front.opening = 0;
    if (status !== OK) {
      front.link = 'closed';
      this.#report(front, { kind: DEV_OPEN, status: status < OK ? status : EIO });
      return;
    }
    front.link = 'open';
    front.fetchAt = Math.max(front.fetchAt ?? 0, readAt);
    const { writing } = front;
    if (writing !== null && writing.outcome === null) {
      // Asked under another primary, its reply was lost; what it has taken shows here.
      const taken = Math.min(writeAt - front.writeAt, writing.length);
      if (taken > 0 && writing.caller !== NOBODY) writing.outcome = taken;
      else front.writing = null;
    }
    front.writeAt = writeAt;
    if (this.#switchOf(front)?.isSettling) {
      front.link = 'opening';
      front.fetching = this.#ask(front, DEV_READ, { flags: DEVICE_KEPT, offset: front.fetchAt });
    }
    this.#report(front, null);
    // Whoever asked for it is gone.
    if (front.users === 0) this.#release(front);
  }

  #hasFetched(front: Front, { status }: DeviceReply, data: Uint8Array): void {
    front.fetching = 0;
    const begun = this.#switchOf(front);
    if (begun?.isSettling) {
      if (status === OK) this.#exchange(begun, data);
      else this.#endSwitch(begun);
      return;
    }
    if (status === OK && data.length > 0) {
      front.buffer = data.slice();
      front.fetchAt = (front.fetchAt ?? 0) + data.length;
    } else if (status === OK) front.hasEnded = true;
    else if (status === EINVAL) front.link = 'closed';
    this.#report(front, status === OK ? null : { kind: DEV_READ, status });
  }

  #hasWritten(front: Front, writing: Writing, { status, writeAt }: DeviceReply): void {
    const taken = writeAt - front.writeAt;
    if (taken > 0 && taken <= writing.length) {
      front.writeAt = writeAt;
      writing.outcome = taken;
    } else {
      if (status === EINVAL) front.link = 'closed';
      writing.outcome = status < OK ? status : EIO;
    }
    if (writing.caller === NOBODY) front.writing = null;
    this.#report(front, null);
  }

  #report(front: Front, failure: Front['failure']): void {
    front.failure = failure;
    this.host.changed(front.number);
    front.failure = null;
  }

  #open(front: Front): void {
    if (front.link !== 'closed' || front.contact !== 'heard') return;
    front.link = 'opening';
    front.opening = this.#ask(front, DEV_OPEN, { flags: front.fetchAt === null ? DEVICE_AFRESH : 0 });
  }

  /** As a primary that takes over does: the back end drops the requests that it holds, and says how far it came. */
  #reopen(front: Front): void {
    front.link = 'closed';
    front.fetching = 0;
    this.#open(front);
  }

  /** Nobody uses it any more. */
  #release(front: Front): void {
    front.users = 0;
    front.isExclusive = false;
    front.link = 'closed';
    front.buffer = NOTHING;
    front.fetchAt = null;
    front.hasEnded = false;
    front.writing = null;
    front.opening = 0;
    front.fetching = 0;
    if (front.contact === 'heard') this.#ask(front, DEV_CLOSE);
  }

  /** @returns the request's number. */
  #ask(
    { back: { index, id } }: Front,
    kind: number,
    { flags = 0, offset = 0, length = 0 }: { flags?: number; offset?: number; length?: number } = {},
    data: Uint8Array = NOTHING,
  ): number {
    const request = this.#nextRequest;
    this.#nextRequest = request >= MAX_REQUEST ? 1 : request + 1;
    this.host.send(index, { kind, device: id, request, flags, offset, length }, data);
    return request;
  }
}
