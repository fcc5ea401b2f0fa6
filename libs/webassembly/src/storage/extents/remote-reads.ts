import { EIO, OK } from '../../abi/statuses.js';
import { LATER } from './extent-store.js';
import { decodePart, type Geometry, nameOf, type RemoteExtent, rangeOf, storedLength } from './format.js';
import type { ExtentHost } from './host.js';
import type { Slices } from './slices.js';

/** Parts that have been read stay up to this number: 8 MiB. */
const KEPT_PARTS = 16;
/** Parts in all: room for the largest program, which is read in one piece. */
const MAX_PARTS = 96;
const FETCHES_AT_ONCE = 12;
/** A part that nobody has used for so long is dropped. */
const UNUSED_MS = 5_000;
/** A reader waits so long for a node that is away: a container restarts, and a DRVM starts, within it. */
export const PATIENCE_MS = 10_000;
/** Reads of a part that could not be fetched fail at once for so long. */
const RETRY_AFTER_MS = 1_000;

interface Part {
  readonly bytes: Uint8Array;
  usedAt: number;
  isRead: boolean;
}

/** Fetches and caches parts of remote extents. They never change, so the cache needs no invalidation. */
export class RemoteReads {
  /** Least recently used first. */
  readonly #parts = new Map<string, Part>();
  readonly #fetching = new Set<string>();
  readonly #failedAt = new Map<string, number>();

  constructor(
    private readonly host: ExtentHost,
    private readonly slices: Slices,
    private readonly geometry: Geometry,
  ) {}

  read(extent: RemoteExtent, offset: number, target: Uint8Array, isLong: boolean): number {
    const { partBytes } = this.geometry;
    let result = OK;
    for (let done = 0; done < target.length;) {
      const number = Math.floor((offset + done) / partBytes);
      const from = offset + done - number * partBytes;
      const count = Math.min(target.length - done, partBytes - from);
      const id = `${extent.key}:${number}`;
      const part = this.#parts.get(id);
      if (part === undefined) result = Math.min(result || LATER, this.#request(extent, number, id));
      else {
        target.set(part.bytes.subarray(from, from + count), done);
        // A longer read may have to wait for other parts, and come again.
        part.isRead = !isLong;
        part.usedAt = this.host.nowMs();
        this.#parts.delete(id);
        this.#parts.set(id, part);
      }
      done += count;
    }
    return result;
  }

  prefetch(extent: RemoteExtent, offset: number): void {
    const number = Math.floor(offset / this.geometry.partBytes);
    const id = `${extent.key}:${number}`;
    if (!this.#parts.has(id) && this.#parts.size < 2 * KEPT_PARTS) this.#request(extent, number, id);
  }

  /** Whether a copy can be asked for now, or may soon be. */
  availability(extent: RemoteExtent): 'now' | 'soon' | 'no' {
    const { slices } = this;
    if (slices.sourcesOf(extent).some(({ node }) => slices.isUp(node))) return 'now';
    return extent.copies.some(({ node }) => slices.downMs(node) < PATIENCE_MS) ? 'soon' : 'no';
  }

  #request(extent: RemoteExtent, number: number, id: string): number {
    if (this.#failedAt.has(id)) return EIO;
    if (this.#fetching.has(id) || this.#fetching.size >= FETCHES_AT_ONCE) return LATER;
    const availability = this.availability(extent);
    if (availability === 'now') void this.#fetchToCache(extent, number, id);
    return availability === 'no' ? EIO : LATER;
  }

  async #fetchToCache(extent: RemoteExtent, number: number, id: string): Promise<void> {
    this.#fetching.add(id);
    const bytes = await this.fetch(extent, number, this.#takeRoom());
    this.#fetching.delete(id);
    if (typeof bytes !== 'number') this.#parts.set(id, { bytes, usedAt: this.host.nowMs(), isRead: false });
    else if (bytes === EIO) this.#failedAt.set(id, this.host.nowMs());
    this.host.wake();
  }

  /** @returns the part; EIO when no node has it; LATER when a node that may have it has just gone or returned, or a copy has moved */
  async fetch(extent: RemoteExtent, number: number, room = this.#newRoom()): Promise<Uint8Array | number> {
    const { slices } = this;
    const { key, length, copies } = extent;
    const [at, count] = rangeOf(this.geometry, length, number);
    const sessions = (): string => copies.map(({ node }) => slices.node(node)?.session).join();
    const sessionsBefore = sessions();
    const isBad = (index: number): number => Number(slices.isBad(extent, copies[index]!));
    // Parts alternate between the copies, which spreads the load.
    const order = copies.map((_, i) => (i + number) % copies.length).sort((a, b) => isBad(a) - isBad(b));
    for (const copy of [...order.map((index) => copies[index]!), ...(slices.spares.get(key) ?? [])]) {
      if (!slices.isUp(copy.node)) continue;
      const name = nameOf(key, copy);
      const stored = await this.host
        .holder(copy.node)
        .get(name, at, room.subarray(0, count))
        .catch(() => null);
      if (stored === null) continue;
      const bytes = stored.length === count ? decodePart(key, number, stored) : null;
      if (bytes !== null) return bytes;
      if (extent.copies === copies && copies.includes(copy)) slices.bad.add(name);
    }
    slices.refresh();
    const mayReturn = copies.some(({ node }) => !slices.isUp(node) && slices.downMs(node) < PATIENCE_MS);
    const hasChanged = extent.copies !== copies || sessions() !== sessionsBefore;
    return hasChanged || (mayReturn && this.availability(extent) !== 'now') ? LATER : EIO;
  }

  #newRoom(): Uint8Array {
    return new Uint8Array(storedLength(this.geometry, this.geometry.partBytes));
  }

  /** The buffer of a part that the next one displaces: buffers that outlive a scavenge stay in memory for long. */
  #takeRoom(): Uint8Array {
    let room: ArrayBufferLike | undefined;
    for (const [oldest, { isRead, bytes }] of this.#parts) {
      const count = this.#parts.size + this.#fetching.size;
      if (count <= KEPT_PARTS) break;
      if (!isRead && count <= MAX_PARTS) continue;
      this.#parts.delete(oldest);
      room = bytes.buffer;
    }
    return room === undefined ? this.#newRoom() : new Uint8Array(room);
  }

  tick(): void {
    const nowMs = this.host.nowMs();
    for (const [id, at] of this.#failedAt) if (nowMs - at > RETRY_AFTER_MS) this.#failedAt.delete(id);
    for (const [id, { usedAt }] of this.#parts) if (nowMs - usedAt > UNUSED_MS) this.#parts.delete(id);
  }
}
