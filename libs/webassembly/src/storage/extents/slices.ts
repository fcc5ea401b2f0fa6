import type { ExtentStore } from './extent-store.js';
import { type ExtentCopy, nameOf, type RemoteExtent } from './format.js';
import type { ExtentHost, ExtentNode } from './host.js';
import type { Slice } from './placement.js';

/** A node that has failed a write gets no other for so long. */
const AVOID_MS = 3_000;

/** What the primary knows of the slices beyond the map: who responds, what is on its way, and which copies are bad. */
export class Slices {
  #nodes = new Map<number, ExtentNode>();
  readonly #downSince = new Map<number, number>();
  readonly #failedAt = new Map<number, number>();
  readonly #arrivingBytes = new Map<number, number>();
  /** The nodes of copies that are being written, by name. */
  readonly arriving = new Map<string, number>();
  /** Copies in the map that were found damaged or missing. */
  readonly bad = new Set<string>();
  /** By key: intact copies that the map does not name, left by a repair or move that a crash interrupted. */
  readonly spares = new Map<number, ExtentCopy[]>();
  /** Bytes of the store that are being evicted. */
  leavingBytes = 0;
  /** Why the latest write of a copy failed, if it did. */
  failure = '';

  constructor(
    private readonly host: ExtentHost,
    private readonly store: ExtentStore,
  ) {}

  refresh(): void {
    this.#nodes = new Map(this.host.nodes().map((node) => [node.index, node]));
    for (const { index, session } of this.#nodes.values()) {
      if (session !== null) this.#downSince.delete(index);
      else if (!this.#downSince.has(index)) this.#downSince.set(index, this.host.nowMs());
    }
  }

  get nodes(): ExtentNode[] {
    return [...this.#nodes.values()];
  }

  /** Undefined once it has left the DRVM. */
  node(index: number): ExtentNode | undefined {
    return this.#nodes.get(index);
  }

  isUp(index: number): boolean {
    return (this.#nodes.get(index)?.session ?? null) !== null;
  }

  /** For how long it has not responded. */
  downMs(index: number): number {
    if (!this.#nodes.has(index)) return Number.POSITIVE_INFINITY;
    return this.host.nowMs() - (this.#downSince.get(index) ?? this.host.nowMs());
  }

  isBad({ key }: RemoteExtent, copy: ExtentCopy): boolean {
    return this.bad.size > 0 && this.bad.has(nameOf(key, copy));
  }

  /** The copies that an extent can be read from, spares last. */
  sourcesOf({ key, copies }: RemoteExtent): readonly ExtentCopy[] {
    const spares = this.spares.get(key);
    return spares === undefined ? copies : [...copies, ...spares];
  }

  isGood(extent: RemoteExtent, copy: ExtentCopy): boolean {
    return this.isUp(copy.node) && !this.isBad(extent, copy);
  }

  heldBytes(index: number): number {
    return (this.store.map.heldBytes.get(index) ?? 0) + (this.#arrivingBytes.get(index) ?? 0);
  }

  /** As they will be when all that is under way has arrived. */
  view(): Slice[] {
    const localBytes = this.store.localBytes - this.leavingBytes;
    return this.nodes.map(({ index, diskBytes, session, isRetiring, store }) => {
      const hasStore = !isRetiring && store !== null;
      const isFailing = this.host.nowMs() - (this.#failedAt.get(index) ?? -AVOID_MS) < AVOID_MS;
      return {
        index,
        roomBytes: diskBytes - this.heldBytes(index) - (hasStore ? localBytes : 0),
        hasStore,
        isOpen: session !== null && !isRetiring && !isFailing,
      };
    });
  }

  /**
   * Writes a copy to each node, and runs `commit` if all are durable. Until that has ended, their room is taken and no
   * sweep removes them.
   * @returns the copies that `commit` has not taken
   */
  async put(
    { key, length }: Pick<RemoteExtent, 'key' | 'length'>,
    stored: Uint8Array,
    nodes: readonly number[],
    commit: (copies: ExtentCopy[]) => Promise<boolean>,
  ): Promise<ExtentCopy[]> {
    const { host } = this;
    const copies = nodes.map((node) => ({ node, lineage: host.lineage(), tag: host.random(30) }));
    const reserve = (bytes: number): void => {
      for (const node of nodes) this.#arrivingBytes.set(node, (this.#arrivingBytes.get(node) ?? 0) + bytes);
    };
    reserve(length);
    for (const copy of copies) this.arriving.set(nameOf(key, copy), copy.node);
    try {
      const written = await Promise.all(copies.map((copy) => this.#write(key, copy, stored)));
      if (written.includes(false) || !(await commit(copies))) return copies;
      this.failure = '';
      return [];
    } finally {
      reserve(-length);
      for (const copy of copies) this.arriving.delete(nameOf(key, copy));
    }
  }

  async #write(key: number, copy: ExtentCopy, stored: Uint8Array): Promise<boolean> {
    try {
      await this.host.holder(copy.node).put(nameOf(key, copy), stored);
      return true;
    } catch (error) {
      this.#failedAt.set(copy.node, this.host.nowMs());
      this.failure = (error as Error).message;
      return false;
    }
  }

  /** A node that has begun to leave may be deleted as soon as the map names nothing on it. */
  areStaying(copies: readonly ExtentCopy[]): boolean {
    this.refresh();
    return copies.every(({ node }) => this.#nodes.get(node)?.isRetiring === false);
  }
}
