/**
 * Stands between VFS and its store. A file that has not been split passes straight through. Every write goes to the store,
 * so it is as durable and as replicated as ever; an extent is remote only between `evict` and `recall` (ExtentChange).
 *
 * The primary decides those changes, and replicas repeat them. Only the primary reaches remote data, so a call that has
 * needed some is counted in `detours`, and is not for replicas to repeat.
 */
import { EBUSY, EIO, OK } from '../../abi/statuses.js';
import type { InodeTree } from '../vfs/inode-tree.js';
import { type MetadataRecord, NOT_SPLIT } from '../vfs/metadata-record.js';
import type { BackingStore, FileStore, MetadataSource } from '../vfs/store.js';
import { ExtentMap, type Layout } from './extent-map.js';
import { type ExtentCopy, GEOMETRY, type Geometry, type RemoteExtent } from './format.js';

/** In place of a status: the call has changed nothing, and may succeed later. */
export const LATER = 1;
/** Parts that are fetched ahead of a sequential reader. More would not fit the control lane's window, and be copied to wait. */
const READ_AHEAD_PARTS = 3;

/** What only the primary has. Each call returns OK, LATER or a negative status. */
export interface Overflow {
  /** `isLong`: it is a piece of a read of more than an extent. */
  read(extent: RemoteExtent, offset: number, target: Uint8Array, isLong: boolean): number;
  prefetch(extent: RemoteExtent, offset: number): void;
  /** Never OK: begins to bring a remote extent back. */
  recall(content: number, index: number): number;
  /** Whether the store may grow by so many bytes now. */
  admit(bytes: number): number;
}

export type ExtentChange =
  /** The store has nothing but zeros of this content from `at` on. */
  | { kind: 'split'; content: number; size: number; at: number }
  /** A local extent, or the last one of the head, is on other slices now. Null: it was all zeros. */
  | { kind: 'evict'; content: number; size: number; index: number; extent: RemoteExtent | null }
  | { kind: 'recall'; content: number; index: number; bytes: Uint8Array }
  | { kind: 'copies'; key: number; copies: readonly ExtentCopy[] };

/** Notices that bytes change while they are on their way to other slices. */
export interface Watch {
  readonly content: number;
  readonly index: number;
  isChanged: boolean;
}

export interface LocalExtent {
  readonly content: number;
  readonly index: number;
  /** The value of `clock` at its latest write. */
  readonly writtenAt: number;
}

export class ExtentStore implements FileStore {
  readonly map: ExtentMap;
  overflow: Overflow | null = null;
  /** While the store has no more than this, writes need not ask `overflow`. */
  quietBytes = Number.POSITIVE_INFINITY;
  /** Counts what depended on remote data or on room, and of that what is to be tried again. */
  detours = 0;
  waits = 0;
  readonly watches = new Set<Watch>();
  /** By their numbers in the store, least recently written first. */
  readonly localExtents = new Map<number, LocalExtent>();
  /** Unsplit files that have grown beyond `quietBytes`, with their sizes. */
  readonly growing = new Map<number, number>();
  /** Set from outside: reading the time for each write would cost too much. */
  clock = 0;

  constructor(
    readonly backing: BackingStore,
    readonly tree: InodeTree,
    readonly geometry: Geometry = GEOMETRY,
  ) {
    this.map = new ExtentMap(geometry.extentBytes);
  }

  get failedReads(): number | undefined {
    return this.backing.failedReads;
  }

  /** What the files occupy on the primary, and on each replica. */
  get localBytes(): number {
    return this.tree.usedBytes - this.map.awayBytes;
  }

  load(source: MetadataSource): void {
    const { map, tree } = this;
    const corrections: MetadataRecord[] = [];
    this.backing.load({
      ...source,
      apply(record) {
        if (record.kind === 'extent') tree.reserve(record.local + 1);
        if (!map.apply(record)) source.apply(record);
      },
      contents: () => this.#settle(source.contents(), corrections),
      *records() {
        yield* map.records();
        yield* source.records();
      },
    });
    map.loaded();
    // Else a file that grows again, or gets a number again, would find the old extents after the next start.
    for (const record of corrections) this.backing.append(record);
    tree.onResized = (content, size) => this.#resized(content, size);
  }

  /** Drops what lies beyond the end of a file, or belongs to none. @returns what the store should have */
  #settle(sizes: ReadonlyMap<number, number>, corrections: MetadataRecord[]): ReadonlyMap<number, number> {
    if (this.map.layouts.size === 0) return sizes;
    const { extentBytes } = this.geometry;
    const contents = new Map(sizes);
    for (const [content, layout] of this.map.layouts) {
      const size = sizes.get(content);
      for (const record of size === undefined
        ? [unsplit(content)]
        : this.#cutRecords(content, layout, size)) {
        this.map.apply(record);
        corrections.push(record);
      }
      if (size === undefined) continue;
      this.map.resized(content, size);
      contents.set(content, Math.min(size, layout.split));
      for (const [index, number] of layout.local) {
        contents.set(number, Math.min(extentBytes, size - index * extentBytes));
        this.#touch(number, content, index);
      }
    }
    return contents;
  }

  #resized(content: number, size: number): void {
    if (this.map.layouts.size > 0) this.map.resized(content, size);
    if (this.watches.size > 0) this.#changed(content, size, Number.POSITIVE_INFINITY);
    if (this.growing.size > 0) this.growing.delete(content);
    if (size >= this.geometry.extentBytes && this.localBytes > this.quietBytes && !this.#layoutOf(content))
      this.growing.set(content, size);
  }

  #layoutOf(content: number): Layout | undefined {
    return this.map.layouts.size === 0 ? undefined : this.map.layouts.get(content);
  }

  // ── calls of VFS

  read(content: number, position: number, target: Uint8Array): number {
    const layout = this.#layoutOf(content);
    if (layout === undefined) return this.backing.read(content, position, target);
    let result = OK;
    const isLong = target.length > this.geometry.extentBytes;
    // Also after a miss: all that the call needs is fetched together.
    for (const { index, offset, from, to } of this.#pieces(position, target.length)) {
      const status = this.#readPiece(content, layout, index, offset, target.subarray(from, to), isLong);
      if (status !== OK && result >= OK) result = status;
    }
    if (position === layout.readEnd) this.#readAhead(layout, position, position + target.length);
    if (result === OK) layout.readEnd = position + target.length;
    return this.#statusOf(result);
  }

  #readPiece(
    content: number,
    layout: Layout,
    index: number,
    offset: number,
    target: Uint8Array,
    isLong: boolean,
  ): number {
    const start = index * this.geometry.extentBytes;
    if (start < layout.split) return this.backing.read(content, start + offset, target);
    const local = layout.local.get(index);
    if (local !== undefined) return this.backing.read(local, offset, target);
    const slot = layout.remote.get(index);
    const count = Math.max(0, Math.min(target.length, (slot?.visible ?? 0) - offset));
    target.fill(0, count);
    if (count === 0) return OK;
    this.detours++;
    return this.overflow?.read(slot!.extent, offset, target.subarray(0, count), isLong) ?? EIO;
  }

  #readAhead({ remote }: Layout, from: number, to: number): void {
    const { extentBytes, partBytes } = this.geometry;
    const next = Math.ceil(to / partBytes);
    if (this.overflow === null || next === Math.ceil(from / partBytes)) return;
    for (let at = next * partBytes; at < (next + READ_AHEAD_PARTS) * partBytes; at += partBytes) {
      const slot = remote.get(Math.floor(at / extentBytes));
      if (slot !== undefined && at % extentBytes < slot.visible)
        this.overflow.prefetch(slot.extent, at % extentBytes);
    }
  }

  /** Of a range within one extent that the store has. */
  readLocal(content: number, position: number, target: Uint8Array): number {
    const { extentBytes } = this.geometry;
    const local = this.#layoutOf(content)?.local.get(Math.floor(position / extentBytes));
    return this.backing.read(
      local ?? content,
      local === undefined ? position : position % extentBytes,
      target,
    );
  }

  /** Whether reading these bytes needs another node. */
  isRemote(content: number, from: number, to: number): boolean {
    const remote = this.#layoutOf(content)?.remote;
    if (remote === undefined) return false;
    for (const { index } of this.#pieces(from, to - from)) if (remote.has(index)) return true;
    return false;
  }

  /**
   * To be called before a write changes anything. @param growth bytes by which the file grows; null: the caller cannot wait
   * for room, because replicas repeat it whatever its outcome. @returns OK or a negative status
   */
  prepareWrite(content: number, position: number, length: number, growth: number | null): number {
    const layout = this.#layoutOf(content);
    let bytes = growth ?? 0;
    if (layout !== undefined) {
      for (const { index } of this.#pieces(position, length)) {
        if (layout.remote.has(index)) {
          this.detours++;
          return this.#statusOf(this.overflow?.recall(content, index) ?? EIO);
        }
        if (index * this.geometry.extentBytes >= layout.split && !layout.local.has(index)) bytes = length;
      }
    }
    if (bytes <= 0 || growth === null || this.localBytes <= this.quietBytes) return OK;
    const status = this.overflow?.admit(bytes) ?? OK;
    if (status !== OK) this.detours++;
    return this.#statusOf(status);
  }

  #statusOf(status: number): number {
    if (status !== LATER) return status;
    this.waits++;
    return EIO;
  }

  write(content: number, position: number, bytes: Uint8Array): number {
    if (this.watches.size > 0) this.#changed(content, position, position + bytes.length);
    const layout = this.#layoutOf(content);
    if (layout === undefined) return this.backing.write(content, position, bytes);
    for (const { index, offset, from, to } of this.#pieces(position, bytes.length)) {
      if (layout.remote.has(index)) return EIO;
      const piece = bytes.subarray(from, to);
      const status =
        position + from < layout.split
          ? this.backing.write(content, position + from, piece)
          : this.backing.write(this.#localFor(content, layout, index), offset, piece);
      if (status !== OK) return status;
    }
    return OK;
  }

  #localFor(content: number, layout: Layout, index: number): number {
    let local = layout.local.get(index);
    if (local === undefined) {
      local = this.#takeNumber();
      this.#commit({ ...holeAt(content, layout.split, index), local });
    }
    this.#touch(local, content, index);
    return local;
  }

  truncate(content: number, size: number): number {
    if (this.watches.size > 0) this.#changed(content, size, Number.POSITIVE_INFINITY);
    const layout = this.#layoutOf(content);
    if (layout === undefined) return this.backing.truncate(content, size);
    const { extentBytes } = this.geometry;
    const cutOff = [...layout.local].filter(([index]) => index * extentBytes >= size);
    const records = size <= layout.split ? [unsplit(content)] : this.#cutRecords(content, layout, size);
    for (const record of records) this.#commit(record);
    for (const [, number] of cutOff) this.#discardLocal(number);
    if (size <= layout.split) return this.backing.truncate(content, size);
    const last = layout.local.get(Math.floor(size / extentBytes));
    return last === undefined ? OK : this.backing.truncate(last, size % extentBytes);
  }

  #cutRecords(content: number, { split, local, remote }: Layout, size: number): MetadataRecord[] {
    const { extentBytes } = this.geometry;
    const records: MetadataRecord[] = [...local.keys(), ...remote.keys()]
      .filter((index) => index * extentBytes >= size)
      .map((index) => holeAt(content, split, index));
    const index = Math.floor(size / extentBytes);
    const last = remote.get(index);
    const visible = size % extentBytes;
    if (last !== undefined && visible > 0 && visible < last.visible)
      records.push({ ...holeAt(content, split, index), key: last.extent.key, visible });
    return records;
  }

  /** Writes no record: it would precede the one that removes the file. The next start finds the layout unclaimed. */
  discard(content: number): void {
    if (this.watches.size > 0) this.#changed(content, 0, Number.POSITIVE_INFINITY);
    const layout = this.#layoutOf(content);
    if (layout !== undefined) {
      for (const number of layout.local.values()) this.#discardLocal(number);
      this.map.remove(content);
    }
    this.backing.discard(content);
  }

  share(content: number, base: number, size: number): void {
    this.#changed(base, 0, Number.POSITIVE_INFINITY);
    const layout = this.#layoutOf(base);
    this.backing.share(content, base, Math.min(size, layout?.split ?? size));
    if (layout === undefined) return;
    const { split } = layout;
    const { extentBytes } = this.geometry;
    this.tree.reserve(content + 1);
    this.#commit({ kind: 'split', content, split });
    this.map.resized(content, size);
    for (const [index, { extent, visible }] of layout.remote)
      this.#commit({ ...holeAt(content, split, index), key: extent.key, visible });
    for (const [index, shared] of layout.local) {
      const local = this.#takeNumber();
      this.backing.share(local, shared, Math.min(extentBytes, size - index * extentBytes));
      this.#commit({ ...holeAt(content, split, index), local });
      this.#touch(local, content, index);
    }
  }

  sync(content: number | null): number {
    for (const number of this.#localsOf(content)) {
      const status = this.backing.sync(number);
      if (status !== OK) return status;
    }
    return this.backing.sync(content);
  }

  syncLater(content: number | null, isDataOnly: boolean, done: (status: number) => void): void {
    const locals = this.#localsOf(content);
    if (locals.length === 0) {
      this.backing.syncLater(content, isDataOnly, done);
      return;
    }
    let left = locals.length + 1;
    let result = OK;
    for (const number of [content, ...locals]) {
      this.backing.syncLater(number, isDataOnly, (status) => {
        if (status !== OK) result = status;
        if (--left === 0) done(result);
      });
    }
  }

  #localsOf(content: number | null): number[] {
    const layout = content === null ? undefined : this.#layoutOf(content);
    return layout === undefined ? NONE : [...layout.local.values()];
  }

  append(record: MetadataRecord): void {
    this.backing.append(record);
  }

  flush(): number {
    return this.backing.flush();
  }

  status(): number {
    return this.backing.status();
  }

  close(): void {
    this.backing.close();
  }

  // ── decisions of the primary

  /** @returns OK, or the status of the store, which has then lost nothing */
  change(change: ExtentChange): number {
    switch (change.kind) {
      case 'split':
        if (this.#isShared(change.content, change.at)) return EBUSY;
        this.growing.delete(change.content);
        this.#commit({ kind: 'split', content: change.content, split: change.at });
        this.map.resized(change.content, change.size);
        return this.backing.truncate(change.content, change.at);
      case 'evict':
        return this.#evict(change);
      case 'recall':
        return this.#recall(change);
      case 'copies': {
        // A replica has dropped an extent that only a backup on the primary still reads.
        const extent = this.map.extents.get(change.key);
        if (extent !== undefined) this.#commit({ ...extent, kind: 'copies', copies: change.copies });
        return OK;
      }
    }
  }

  #evict({ content, size, index, extent }: ExtentChange & { kind: 'evict' }): number {
    const start = index * this.geometry.extentBytes;
    const layout = this.#layoutOf(content);
    const local = layout?.local.get(index);
    const split = Math.min(start, layout?.split ?? start);
    if (local === undefined && this.#isShared(content, split)) return EBUSY;
    const record = { ...holeAt(content, split, index), key: extent?.key ?? 0, visible: extent?.length ?? 0 };
    this.growing.delete(content);
    if (extent !== null) this.#commit({ ...extent, kind: 'copies' });
    this.#commit(record);
    this.map.resized(content, size);
    // The store gives the bytes up only when the record is durable.
    if (local === undefined) return this.backing.truncate(content, split);
    this.#discardLocal(local);
    this.backing.syncJournalSoon();
    return OK;
  }

  /** Never so on the primary. A replica may not have merged a removed snapshot yet, and is then filled anew. */
  #isShared(content: number, from: number): boolean {
    return this.backing.sharedBytes(content) > from;
  }

  #recall({ content, index, bytes }: ExtentChange & { kind: 'recall' }): number {
    const local = this.#takeNumber();
    // Durable before the journal names it: a loss of power must find the one or the other.
    const status = this.backing.write(local, 0, bytes) || this.backing.sync(local);
    if (status !== OK) {
      this.backing.discard(local);
      return status;
    }
    this.#commit({ ...holeAt(content, this.map.layouts.get(content)!.split, index), local });
    this.#touch(local, content, index);
    return OK;
  }

  #commit(record: MetadataRecord): void {
    this.map.apply(record);
    this.backing.append(record);
  }

  #takeNumber(): number {
    const number = this.tree.nextNumber;
    this.tree.reserve(number + 1);
    return number;
  }

  #touch(local: number, content: number, index: number): void {
    this.localExtents.delete(local);
    this.localExtents.set(local, { content, index, writtenAt: this.clock });
  }

  #discardLocal(local: number): void {
    this.localExtents.delete(local);
    this.backing.discard(local);
  }

  #changed(content: number, from: number, to: number): void {
    const { extentBytes } = this.geometry;
    for (const watch of this.watches) {
      if (watch.content !== content || to <= watch.index * extentBytes) continue;
      // The head is cut where its last extent begins, so what comes after that one counts too.
      const isInHead = !this.#layoutOf(content)?.local.has(watch.index);
      const end = isInHead ? (this.#layoutOf(content)?.split ?? to) : (watch.index + 1) * extentBytes;
      if (from < end) watch.isChanged = true;
    }
  }

  /** A range of a file, extent by extent. `from` and `to` count from `position`. */
  *#pieces(position: number, length: number) {
    const { extentBytes } = this.geometry;
    for (let from = 0; from < length;) {
      const offset = (position + from) % extentBytes;
      const to = Math.min(length, from + extentBytes - offset);
      yield { index: Math.floor((position + from) / extentBytes), offset, from, to };
      from = to;
    }
  }
}

const NONE: number[] = [];

const unsplit = (content: number): MetadataRecord => ({ kind: 'split', content, split: NOT_SPLIT });

const holeAt = (content: number, split: number, index: number): MetadataRecord & { kind: 'extent' } => ({
  kind: 'extent',
  content,
  split,
  index,
  local: 0,
  key: 0,
  visible: 0,
});
