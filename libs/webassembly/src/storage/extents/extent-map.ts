/**
 * Where the data of split files is. It changes only by records of the journal, so it moves, fails over and recovers with
 * the file tree.
 *
 *   0                    split
 *   ├── head ──────────────┼─ extent ─┼─ extent ─┼─ hole ─┼─ extent ─┤
 *     the store's file of     remote     remote             local: another file
 *     the content's number                                  of the store
 */
import { blocksOf } from '../vfs/inode-tree.js';
import { type MetadataRecord, NOT_SPLIT } from '../vfs/metadata-record.js';
import type { RemoteExtent } from './format.js';

/** Of the container's heap, as measured: what each of these takes, and what the map may take. */
const EXTENT_HEAP_BYTES = 320;
const SLOT_HEAP_BYTES = 80;
const LAYOUT_HEAP_BYTES = 450;
const MAX_HEAP_BYTES = 32 * 1_048_576;

/** `visible`: the bytes beyond were cut off, and read as zeros. */
export interface RemoteSlot {
  readonly extent: RemoteExtent;
  readonly visible: number;
}

export class Layout {
  /** By index, the number under which the store has the extent. */
  readonly local = new Map<number, number>();
  readonly remote = new Map<number, RemoteSlot>();
  /** Of the file; 0 once it is removed, even if a backup still reads it. */
  size = 0;
  /** What the file is charged for and does not occupy in the store. */
  awayBytes = 0;
  /** Where the latest read ended. */
  readEnd = 0;

  constructor(public split: number) {}
}

export class ExtentMap {
  readonly layouts = new Map<number, Layout>();
  readonly extents = new Map<number, RemoteExtent>();
  /** Bytes of remote extents, by the node that has a copy. */
  readonly heldBytes = new Map<number, number>();
  readonly #references = new Map<number, number>();
  #slots = 0;
  #isLoaded = false;
  /** Of all layouts. */
  awayBytes = 0;
  /** Called with the copies that the map no longer names. */
  onDropped: (extent: RemoteExtent) => void = () => {};

  constructor(private readonly extentBytes: number) {}

  /** No more may be evicted: there are about 80,000 extents of large files, or 40,000 small files. */
  get isFull(): boolean {
    const { extents, layouts } = this;
    return (
      extents.size * EXTENT_HEAP_BYTES + this.#slots * SLOT_HEAP_BYTES + layouts.size * LAYOUT_HEAP_BYTES >=
      MAX_HEAP_BYTES
    );
  }

  /** Whether there is room for a layout for each of these files; one that is to be shared is given twice. */
  hasRoomFor(files: Iterable<{ readonly content: number }>): boolean {
    let bytes = 0;
    for (const { content } of files) {
      const layout = this.layouts.get(content);
      if (layout !== undefined) bytes += LAYOUT_HEAP_BYTES + layout.remote.size * SLOT_HEAP_BYTES;
    }
    return bytes <= MAX_HEAP_BYTES;
  }

  /** @returns whether the record was about this. Applying one twice changes nothing. */
  apply(record: MetadataRecord): boolean {
    if (record.kind === 'split') {
      if (record.split === NOT_SPLIT) this.remove(record.content);
      else this.#account(this.#splitAt(record.content, record.split));
    } else if (record.kind === 'extent') this.#place(record);
    else if (record.kind === 'copies') this.#setCopies(record);
    else return false;
    return true;
  }

  *records(): Generator<MetadataRecord> {
    for (const { key, length, copies } of this.extents.values())
      yield { kind: 'copies', key, length, copies };
    for (const [content, { split, local, remote }] of this.layouts) {
      yield { kind: 'split', content, split };
      const place = { kind: 'extent', content, split, local: 0, key: 0, visible: 0 } as const;
      for (const [index, number] of local) yield { ...place, index, local: number };
      for (const [index, { extent, visible }] of remote) yield { ...place, index, key: extent.key, visible };
    }
  }

  /** The journal has been replayed. Until now an extent without a reference might still get one. */
  loaded(): void {
    this.#isLoaded = true;
    for (const extent of this.extents.values()) if (!this.#references.has(extent.key)) this.#drop(extent);
  }

  resized(content: number, size: number): void {
    const layout = this.layouts.get(content);
    if (layout === undefined) return;
    layout.size = size;
    this.#account(layout);
  }

  remove(content: number): void {
    const layout = this.layouts.get(content);
    if (layout === undefined) return;
    for (const { extent } of layout.remote.values()) this.#release(extent);
    this.awayBytes -= layout.awayBytes;
    this.layouts.delete(content);
  }

  #splitAt(content: number, split: number): Layout {
    const layout = this.layouts.getOrInsertComputed(content, () => new Layout(split));
    layout.split = split;
    return layout;
  }

  #place({ content, split, index, local, key, visible }: MetadataRecord & { kind: 'extent' }): void {
    const extent = this.extents.get(key);
    if (key !== 0 && extent === undefined) throw new Error(`extent ${key} does not exist`);
    const layout = this.#splitAt(content, split);
    const former = layout.remote.get(index);
    if (local === 0) layout.local.delete(index);
    else layout.local.set(index, local);
    if (extent === undefined) layout.remote.delete(index);
    else {
      layout.remote.set(index, { extent, visible });
      this.#slots++;
      this.#references.set(key, (this.#references.get(key) ?? 0) + 1);
    }
    if (former !== undefined) this.#release(former.extent);
    this.#account(layout);
  }

  #setCopies({ key, length, copies }: RemoteExtent): void {
    const extent = this.extents.getOrInsert(key, { key, length, copies: [] });
    const dropped = extent.copies.filter((old) => !copies.some(({ tag }) => tag === old.tag));
    this.#count(extent, -length);
    extent.copies = copies;
    this.#count(extent, length);
    if (dropped.length > 0) this.onDropped({ key, length, copies: dropped });
  }

  #release(extent: RemoteExtent): void {
    this.#slots--;
    const left = this.#references.get(extent.key)! - 1;
    if (left > 0) this.#references.set(extent.key, left);
    else {
      this.#references.delete(extent.key);
      if (this.#isLoaded) this.#drop(extent);
    }
  }

  #drop(extent: RemoteExtent): void {
    this.extents.delete(extent.key);
    this.#count(extent, -extent.length);
    this.onDropped(extent);
  }

  #count({ copies }: RemoteExtent, bytes: number): void {
    for (const { node } of copies) {
      const held = (this.heldBytes.get(node) ?? 0) + bytes;
      if (held === 0) this.heldBytes.delete(node);
      else this.heldBytes.set(node, held);
    }
  }

  /** In constant time: it runs for each write that makes a split file grow. */
  #account(layout: Layout): void {
    const { size, split, local } = layout;
    const { extentBytes } = this;
    const isLastLocal = local.has(Math.ceil(size / extentBytes) - 1);
    const unused = isLastLocal ? Math.ceil(size / extentBytes) * extentBytes - blocksOf(size) : 0;
    const away = Math.max(0, blocksOf(size) - split - (local.size * extentBytes - unused));
    this.awayBytes += away - layout.awayBytes;
    layout.awayBytes = away;
  }
}
