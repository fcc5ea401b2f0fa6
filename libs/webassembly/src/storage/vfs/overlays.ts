import type { MetadataRecord } from './metadata-record.js';
import { PAGE_BYTES } from './page-cache.js';

/** Data that lies on other data, of which it has changed some pages. */
export interface Overlay {
  base: number;
  /** Bytes that are seen of the base, where there is no page of its own. */
  visible: number;
  readonly own: Set<number>;
  /** Those of them that the journal does not know yet. */
  readonly fresh: Set<number>;
}

/**
 * What snapshots share with the files they were taken of. The data that there was stays as it is, for the snapshot; the
 * file goes on under a new number, with the former data as its base, and has pages of its own only where it was written
 * since. Bases may have bases.
 */
export class Overlays {
  readonly #all = new Map<number, Overlay>();
  /** Of each base, what lies on it. */
  readonly #above = new Map<number, Set<number>>();
  /** Bases that no file has any more. */
  readonly #orphans = new Set<number>();

  get size(): number {
    return this.#all.size;
  }

  get(content: number): Overlay | undefined {
    return this.#all.get(content);
  }

  values(): Iterable<[number, Overlay]> {
    return this.#all;
  }

  /** @returns whether the record was about this. */
  apply(record: MetadataRecord): boolean {
    if (record.kind === 'overlay') {
      const { content, base, visible } = record;
      if (base === 0) this.remove(content);
      else this.set(content, base, visible);
      return true;
    }
    if (record.kind !== 'pages') return false;
    const overlay = this.#all.get(record.content);
    for (let i = 0; i < record.count; i++) overlay?.own.add(record.first + i);
    return true;
  }

  *records(): Generator<MetadataRecord> {
    for (const [content, { base, visible, own, fresh }] of this.#all) {
      yield { kind: 'overlay', content, base, visible };
      yield* pageRecords(
        content,
        [...own].filter((index) => !fresh.has(index)),
      );
    }
  }

  set(content: number, base: number, visible: number): void {
    const known = this.#all.get(content);
    if (known !== undefined) {
      known.visible = visible;
      return;
    }
    this.#all.set(content, { base, visible, own: new Set(), fresh: new Set() });
    this.#above.getOrInsert(base, new Set()).add(content);
  }

  /** It lies on nothing any more. @returns its base, if that is needed no longer, or null. */
  remove(content: number): number | null {
    const overlay = this.#all.get(content);
    if (overlay === undefined) return null;
    this.#all.delete(content);
    const above = this.#above.get(overlay.base)!;
    above.delete(content);
    if (above.size > 0) return null;
    this.#above.delete(overlay.base);
    return this.#orphans.delete(overlay.base) ? overlay.base : null;
  }

  /** No file has it. @returns whether something lies on it, for which it has to stay. */
  keeps(content: number): boolean {
    if (!this.#above.has(content)) return false;
    this.#orphans.add(content);
    return true;
  }

  /** What can be freed of a base that no file has, once it has all pages of its own. */
  *onOrphans(): Generator<[number, Overlay]> {
    for (const base of this.#orphans)
      for (const content of this.#above.get(base)!) yield [content, this.#all.get(content)!];
  }

  /** How much of a base is seen through what lies on it. */
  seenOf(base: number): number {
    return Math.max(0, ...Array.from(this.#above.get(base) ?? [], (above) => this.#all.get(above)!.visible));
  }

  /** The data itself, and all that it lies on. */
  *chain(content: number): Generator<number> {
    for (let each: number | undefined = content; each !== undefined; each = this.#all.get(each)?.base)
      yield each;
  }

  /**
   * After a start: `contents` are those that files have. @returns what there has to be on the disk, and the overlays that
   * nobody needs.
   */
  settle(contents: ReadonlyMap<number, number>): { needed: Map<number, number>; dropped: number[] } {
    const needed = new Map(contents);
    for (const content of contents.keys()) {
      const overlay = this.#all.get(content);
      if (overlay === undefined) continue;
      overlay.visible = Math.min(overlay.visible, contents.get(content)!);
      for (const each of this.chain(content)) {
        if (needed.has(each)) continue;
        needed.set(each, Number.POSITIVE_INFINITY);
        this.#orphans.add(each);
      }
    }
    const dropped = [...this.#all.keys()].filter((content) => !needed.has(content));
    for (const content of dropped) this.remove(content);
    return { needed, dropped };
  }
}

/** One record for each run of pages. */
export function* pageRecords(content: number, pages: Iterable<number>): Generator<MetadataRecord> {
  let first = -1;
  let count = 0;
  for (const index of [...pages].sort((a, b) => a - b)) {
    if (index === first + count && count > 0) {
      count++;
      continue;
    }
    if (count > 0) yield { kind: 'pages', content, first, count };
    first = index;
    count = 1;
  }
  if (count > 0) yield { kind: 'pages', content, first, count };
}

/** Pages that are seen of a base. */
export const pagesOf = (bytes: number): number => Math.ceil(bytes / PAGE_BYTES);
