import { OK } from '../../abi/statuses.js';
import { FILE_REGULAR } from '../../abi/vfs-calls.js';
import type { Inode } from '../vfs/inode.js';
import { SNAPSHOTS } from '../vfs/snapshots.js';
import type { ExtentStore, Watch } from './extent-store.js';
import { encodeExtent, type RemoteExtent, storedLength } from './format.js';
import type { ExtentHost } from './host.js';
import { fullestStore, placeEvicted } from './placement.js';
import type { Slices } from './slices.js';

/** Each takes an extent's worth of memory. */
const EVICTIONS_AT_ONCE = 3;
/** An extent that was written more recently leaves only when the staging room runs out. */
const COLD_AFTER_MS = 1_000;
/** The servers read these without waiting. */
const SYSTEM_DIRECTORIES = ['bin', 'etc'];
/** After a search that has found nothing to evict. */
const SEARCH_AGAIN_MS = 1_000;

interface Victim {
  readonly content: number;
  readonly index: number;
  sizeNow(): number;
}

export interface EvictionHooks {
  /** Resolves when the store may be changed; false: it never may again. */
  thawed(): Promise<boolean>;
  unused(extent: Pick<RemoteExtent, 'key' | 'copies'>): void;
  ended(evictedBytes: number): void;
}

/** Moves data out of the primary's store while a slice that has the store is beyond its disk. */
export class Evictions {
  /** Files whose heads may be shortened, the largest last: so the fewest files depend on other nodes. */
  #heads: Inode[] = [];
  #searchedAt = Number.NEGATIVE_INFINITY;
  /** Extents that could not be read, by content and index. They stay, for the scrub to repair or report. */
  readonly #unreadable = new Set<string>();
  /** Buffers of ended evictions. Left to the garbage collector, dozens would pile up. */
  #rooms: Buffer[] = [];
  #endedAt = 0;
  underWay = 0;
  /** The store is too full, and nothing can leave it. */
  isStuck = false;

  constructor(
    private readonly host: ExtentHost,
    private readonly store: ExtentStore,
    private readonly slices: Slices,
    private readonly hooks: EvictionHooks,
  ) {}

  /** Gives memory back when nothing has been evicted for a while. */
  tick(): void {
    if (this.host.nowMs() - this.#endedAt > COLD_AFTER_MS) this.#rooms = [];
  }

  /** Begins as many as are needed and allowed. */
  run(): void {
    const { host, store } = this;
    this.isStuck = false;
    while (this.underWay < EVICTIONS_AT_ONCE && !host.isFrozen()) {
      const view = this.slices.view();
      const full = fullestStore(view);
      if (full === undefined) {
        if (this.underWay === 0) this.#heads = [];
        break;
      }
      const isUrgent = -full.roomBytes > host.stagingBytes / 2;
      const nodes = store.map.isFull ? null : placeEvicted(view, full, host.copies);
      if (!store.map.isFull && this.#splitGrowing()) continue;
      const victim = nodes === null ? null : this.#choose(isUrgent);
      if (victim === 'again') continue;
      if (victim === null) {
        this.isStuck = this.underWay === 0 && (nodes === null || isUrgent);
        break;
      }
      void this.#evict(victim, nodes!);
    }
  }

  /** What is appended to them from now on goes to local extents, which leave the store without cutting a file of it. */
  #splitGrowing(): boolean {
    const { growing, map } = this.store;
    let isSplit = false;
    for (const [content, size] of growing) {
      const at = this.#storedEnd(content);
      if (!map.layouts.has(content) && at !== null) {
        this.host.change({ kind: 'split', content, size, at });
        isSplit = true;
      }
    }
    growing.clear();
    return isSplit;
  }

  /** The end of the last extent in which the store has anything. */
  #storedEnd(content: number): number | null {
    const { backing, geometry } = this.store;
    if (backing.flush() !== OK) return null;
    const bytes = Math.max(backing.storedBytes(content), backing.sharedBytes(content));
    return Math.ceil(bytes / geometry.extentBytes) * geometry.extentBytes;
  }

  /** @returns 'again' when room has been made without moving anything */
  #choose(isUrgent: boolean): Victim | 'again' | null {
    const { map, localExtents, geometry, clock } = this.store;
    for (const { content, index, writtenAt } of localExtents.values()) {
      const layout = map.layouts.get(content)!;
      if (index * geometry.extentBytes >= layout.size || !this.#isFree(content, index)) continue;
      if (!isUrgent && clock - writtenAt < COLD_AFTER_MS) return null;
      return { content, index, sizeNow: () => layout.size };
    }
    let head = this.#chooseHead();
    if (head === null && this.host.nowMs() - this.#searchedAt >= SEARCH_AGAIN_MS) {
      this.#heads = this.#evictableFiles();
      head = this.#chooseHead();
      if (head === null) this.#searchedAt = this.host.nowMs();
    }
    return head === 'busy' ? null : head;
  }

  #chooseHead(): Victim | 'again' | 'busy' | null {
    const { map, tree, backing, geometry } = this.store;
    for (let inode = this.#heads.at(-1); inode !== undefined; inode = this.#heads.at(-1)) {
      const { content, size } = inode;
      const end = Math.min(size, map.layouts.get(content)?.split ?? size);
      const index = Math.ceil(end / geometry.extentBytes) - 1;
      // A head is cut from its end, one extent at a time.
      if ([...this.store.watches].some((watch) => watch.content === content)) return 'busy';
      if (tree.get(inode.number) === inode && end > 0 && this.#isFree(content, index)) {
        const at = this.#storedEnd(content);
        if (at !== null && at < end) {
          this.host.change({ kind: 'split', content, size, at });
          return 'again';
        }
        // A file that has a snapshot reads the snapshot's head, which therefore stays.
        if (at !== null && index * geometry.extentBytes >= backing.sharedBytes(content))
          return { content, index, sizeNow: () => inode.size };
      }
      this.#heads.pop();
    }
    return null;
  }

  #isFree(content: number, index: number): boolean {
    for (const watch of this.store.watches)
      if (watch.content === content && watch.index === index) return false;
    return !this.#unreadable.has(`${content}:${index}`);
  }

  #evictableFiles(): Inode[] {
    const { tree, map } = this.store;
    this.#unreadable.clear();
    // A snapshot, or a backup that is being restored, may become the root.
    const snapshots = tree.root.entries!.get(SNAPSHOTS)?.inode.entries?.values() ?? [];
    const roots = [tree.root, ...Array.from(snapshots, ({ inode }) => inode)];
    const system = new Set(
      roots.flatMap(({ entries }) => SYSTEM_DIRECTORIES.flatMap((name) => entries?.get(name)?.inode ?? [])),
    );
    for (const { entries } of [...system]) for (const { inode } of entries?.values() ?? []) system.add(inode);
    const headOf = ({ content, size }: Inode): number =>
      Math.min(size, map.layouts.get(content)?.split ?? size);
    return [...tree.inodes()]
      .filter((inode) => inode.kind === FILE_REGULAR && !inode.ram && headOf(inode) > 0 && !system.has(inode))
      .sort((a, b) => headOf(a) - headOf(b));
  }

  async #evict({ content, index, sizeNow }: Victim, nodes: readonly number[]): Promise<void> {
    const { host, store, slices, hooks } = this;
    const start = index * store.geometry.extentBytes;
    const key = host.random(48);
    const length = Math.min(store.geometry.extentBytes, sizeNow() - start);
    const watch: Watch = { content, index, isChanged: false };
    const room =
      this.#rooms.pop() ?? Buffer.allocUnsafeSlow(storedLength(store.geometry, store.geometry.extentBytes));
    let isZeros = true;
    const stored = encodeExtent(store.geometry, key, length, room, (offset, target) => {
      if (store.readLocal(content, start + offset, target) !== OK) return false;
      isZeros &&= target[0] === 0 && Buffer.compare(target.subarray(1), target.subarray(0, -1)) === 0;
      return true;
    });
    if (stored === null) {
      this.#unreadable.add(`${content}:${index}`);
      this.#searchedAt = host.nowMs();
      return;
    }
    let evictedBytes = 0;
    this.underWay++;
    store.watches.add(watch);
    slices.leavingBytes += length;
    try {
      const copies = await slices.put({ key, length }, stored, isZeros ? [] : nodes, async (copies) => {
        do if (!(await hooks.thawed())) return false;
        while (host.isFrozen());
        const size = sizeNow();
        if (watch.isChanged || size < start + length || !slices.areStaying(copies)) return false;
        host.change({
          kind: 'evict',
          content,
          size,
          index,
          extent: isZeros ? null : { key, length, copies },
        });
        evictedBytes = length;
        return true;
      });
      hooks.unused({ key, copies });
    } catch (error) {
      // The map may name the copies or not: the next sweep finds out.
      slices.failure = (error as Error).message;
    } finally {
      this.underWay--;
      this.#rooms.push(room);
      this.#endedAt = host.nowMs();
      store.watches.delete(watch);
      slices.leavingBytes -= length;
    }
    hooks.ended(evictedBytes);
  }
}
