import { type Endpoint, isEndpoint, isSystemEndpoint } from './endpoint.js';
import {
  E2BIG,
  EAGAIN,
  EBADSRCDST,
  EDEADSRCDST,
  EINVAL,
  EMIGRATE,
  ENOTBIND,
  OK,
  SUSPENDED,
} from './errors.js';
import {
  epochOf,
  FrameKind,
  HEADER_BYTES,
  kindOf,
  makeFrame,
  readInt,
  readUnsigned,
  sequenceOf,
  sourceOf,
  targetOf,
} from './frame.js';
import { grantedBytes } from './grants.js';
import { LOCATING, type LocalProcess, NO_BYTES } from './local-process.js';
import { GRANT_READ, GRANT_WRITE } from './owner.js';
import type { Parts } from './parts.js';
import { UNREACHABLE } from './places.js';

export type CopyDone = (status: number) => void;

const MAX_COPY_BYTES = 16 * 1024 * 1024;
const COPY_CHUNK_BYTES = 65_536;
/** Chunks of one copy in progress at a time. */
const COPY_WINDOW = 8;
const MAX_COPIES_PER_PROCESS = 64;
/** A copy chased a migrating granter this often: something is wrong. */
const MAX_COPY_REPLAYS = 1_024;

interface Copy {
  id: number;
  by: LocalProcess;
  granter: Endpoint;
  grant: number;
  offset: number;
  /** Read into, or written from. */
  bytes: Uint8Array;
  isWrite: boolean;
  done: CopyDone;
  next: number;
  inFlight: Set<number>;
  sentTo: number;
  replays: number;
}

/**
 * Copies through grants: at once where the granter is here, else in chunks of which a window is in progress.
 * A granter that is being moved makes its copies wait, and they follow it.
 */
export class Copies {
  readonly #parts: Parts;
  readonly inFlight = new Map<number, Copy>();
  #nextCopy = 1;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  copy(
    by: Endpoint,
    granter: Endpoint,
    grant: number,
    offset: number,
    bytes: Uint8Array,
    isWrite: boolean,
    done: CopyDone,
  ): number {
    const copier = this.#parts.table.find(by);
    if (copier === undefined || !isEndpoint(granter)) return EBADSRCDST;
    if (copier.isFrozen) return EMIGRATE;
    if (bytes.length > MAX_COPY_BYTES) return E2BIG;
    if (!Number.isInteger(offset) || offset < 0 || offset > 0xffff_ffff) return EINVAL;
    const local = this.#parts.table.find(granter);
    if (local !== undefined && !local.isFrozen) return copyHere(local, by, grant, offset, bytes, isWrite);
    if (bytes.length === 0) return OK;
    if (copier.copies >= MAX_COPIES_PER_PROCESS) return EAGAIN;
    const id = this.#nextCopy;
    this.#nextCopy = id >= 0xffff_ffff ? 1 : id + 1;
    if (this.inFlight.has(id)) return EAGAIN;
    const copy: Copy = {
      id,
      by: copier,
      granter,
      grant,
      offset,
      bytes,
      isWrite,
      done,
      next: 0,
      inFlight: new Set(),
      sentTo: local === undefined ? LOCATING : this.#parts.index,
      replays: 0,
    };
    if (local === undefined) {
      const place = this.#parts.places.directory.indexOf(granter);
      if (place === undefined && !this.#parts.places.mayAskPrimary()) return EDEADSRCDST;
      const isHere = place === this.#parts.index && this.#parts.table.arriving.has(granter);
      if (place !== undefined && !isHere && !this.#parts.places.up.has(place)) return EDEADSRCDST;
    }
    this.inFlight.set(id, copy);
    copier.copies++;
    if (local === undefined) this.#pump(copy);
    return SUSPENDED;
  }

  #pump(copy: Copy): void {
    while (copy.next < copy.bytes.length && copy.inFlight.size < COPY_WINDOW && this.inFlight.has(copy.id)) {
      const at = copy.next;
      copy.next += Math.min(COPY_CHUNK_BYTES, copy.bytes.length - at);
      copy.inFlight.add(at);
      this.#sendChunk(copy, at);
    }
  }

  #chunkFrame(copy: Copy, at: number): Uint8Array {
    const length = Math.min(COPY_CHUNK_BYTES, copy.bytes.length - at);
    const kind = copy.isWrite ? FrameKind.CopyTo : FrameKind.CopyFrom;
    const { by, granter, grant, id } = copy;
    const extra = copy.isWrite ? length : 0;
    const frame = makeFrame(
      kind,
      0,
      by.endpoint,
      granter,
      id,
      by.epoch,
      grant,
      copy.offset + at,
      length,
      extra,
    );
    if (copy.isWrite) frame.set(copy.bytes.subarray(at, at + length), HEADER_BYTES);
    return frame;
  }

  #sendChunk(copy: Copy, at: number): void {
    const place = this.#parts.places.transmit(copy.granter, this.#chunkFrame(copy, at));
    if (place === UNREACHABLE) this.end(copy, EDEADSRCDST);
    else copy.sentTo = place;
  }

  end(copy: Copy, status: number): void {
    if (!this.inFlight.delete(copy.id)) return;
    copy.by.copies--;
    copy.done(status);
  }

  /** The granter of copies that waited here has thawed, or moved. */
  resume(granter: Endpoint): void {
    const local = this.#parts.table.find(granter);
    for (const copy of [...this.inFlight.values()]) {
      if (copy.granter !== granter || copy.sentTo !== this.#parts.index) continue;
      if (local === undefined) {
        copy.next = 0;
        copy.inFlight.clear();
        this.#pump(copy);
      } else if (!local.isFrozen) {
        const { by, grant, offset, bytes, isWrite } = copy;
        this.end(copy, copyHere(local, by.endpoint, grant, offset, bytes, isWrite));
      }
    }
  }

  serve(peer: number, frame: Uint8Array, granter: LocalProcess): void {
    const grant = readInt(frame, 20);
    const offset = readUnsigned(frame, 24);
    const length = readUnsigned(frame, 28);
    const by = sourceOf(frame) as Endpoint;
    if (kindOf(frame) === FrameKind.CopyTo) {
      const status = copyHere(granter, by, grant, offset, frame.subarray(HEADER_BYTES), true);
      this.reply(peer, frame, status, NO_BYTES);
      return;
    }
    const region =
      length > COPY_CHUNK_BYTES ? EINVAL : grantedBytes(granter, by, grant, GRANT_READ, offset, length);
    if (typeof region === 'number') this.reply(peer, frame, region, NO_BYTES);
    else this.reply(peer, frame, OK, region);
  }

  reply(
    peer: number,
    frame: Uint8Array,
    status: number,
    bytes: Uint8Array,
    hintIndex = -1,
    hintEpoch = 0,
  ): void {
    if (!this.#parts.places.up.has(peer)) return;
    const reply = makeFrame(
      FrameKind.CopyReply,
      0,
      targetOf(frame),
      sourceOf(frame),
      sequenceOf(frame),
      hintEpoch,
      status,
      readUnsigned(frame, 24),
      hintIndex + 1,
      bytes.length,
    );
    reply.set(bytes, HEADER_BYTES);
    this.#parts.places.emit(peer, reply);
  }

  takeReply(peer: number, frame: Uint8Array): void {
    const copy = this.inFlight.get(sequenceOf(frame));
    const at = copy === undefined ? 0 : readUnsigned(frame, 24) - copy.offset;
    if (
      copy === undefined ||
      copy.by.endpoint !== targetOf(frame) ||
      copy.granter !== sourceOf(frame) ||
      !copy.inFlight.has(at)
    ) {
      this.#parts.counters.framesDropped++;
      return;
    }
    const place = this.#parts.places.directory.indexOf(copy.granter);
    if (peer !== copy.sentTo && peer !== place) {
      this.#parts.counters.framesDropped++;
      return;
    }
    const status = readInt(frame, 20);
    if (status === EMIGRATE || status === ENOTBIND) {
      this.#replayChunk(copy, at, peer, status, readUnsigned(frame, 28) - 1, epochOf(frame));
      return;
    }
    if (status !== OK) {
      this.end(copy, status > 0 ? EINVAL : status);
      return;
    }
    if (!copy.isWrite) {
      const bytes = frame.subarray(HEADER_BYTES);
      if (bytes.length !== Math.min(COPY_CHUNK_BYTES, copy.bytes.length - at)) {
        this.end(copy, EINVAL);
        return;
      }
      copy.bytes.set(bytes, at);
    }
    copy.inFlight.delete(at);
    if (copy.next >= copy.bytes.length && copy.inFlight.size === 0) this.end(copy, OK);
    else this.#pump(copy);
  }

  #replayChunk(
    copy: Copy,
    at: number,
    peer: number,
    status: number,
    hintIndex: number,
    hintEpoch: number,
  ): void {
    const before = this.#parts.places.directory.get(copy.granter);
    if (status === EMIGRATE) this.#parts.places.learn(copy.granter, hintIndex, hintEpoch, peer);
    const place = this.#parts.places.directory.indexOf(copy.granter);
    const local = this.#parts.table.find(copy.granter);
    // It had left there, and has come back since.
    const isStale = status === EMIGRATE && hintEpoch < (before?.epoch ?? 0);
    if (++copy.replays > MAX_COPY_REPLAYS) {
      this.end(copy, EDEADSRCDST);
    } else if (local !== undefined) {
      copy.sentTo = this.#parts.index;
      this.resume(copy.granter);
    } else if (place !== undefined && (place !== peer || isStale)) {
      this.#sendChunk(copy, at);
    } else if (isSystemEndpoint(copy.granter) || !this.#parts.places.mayAskPrimary()) {
      this.end(copy, EDEADSRCDST);
    } else {
      copy.sentTo = LOCATING;
      this.#parts.places.transmit(copy.granter, this.#chunkFrame(copy, at), peer, before?.epoch ?? 0);
    }
  }
}

/** Copies through a grant of a process that is bound here. @returns the status */
function copyHere(
  granter: LocalProcess,
  by: Endpoint,
  grant: number,
  offset: number,
  bytes: Uint8Array,
  isWrite: boolean,
): number {
  const region = grantedBytes(granter, by, grant, isWrite ? GRANT_WRITE : GRANT_READ, offset, bytes.length);
  if (typeof region === 'number') return region;
  if (isWrite) region.set(bytes);
  else bytes.set(region);
  return OK;
}
