/**
 * Removes copies that the map no longer names, and finds those that it names and the nodes lack.
 *
 * A copy is removed only after a checkpoint that began when the map had dropped it: until then a crash or a failover may
 * bring back a map that needs it. An unnamed copy of an extent that is still in use may be its last good one, so it is kept
 * as a spare until a named copy has been verified.
 */
import type { ExtentMap } from './extent-map.js';
import { nameOf, parseName, type RemoteExtent } from './format.js';
import type { ExtentHost } from './host.js';
import type { Slices } from './slices.js';

const BATCH_NAMES = 1_000;
/** A scrub reads 50 MiB/s at most. */
const SCRUB_BYTES_PER_MS = 52_428;
/** It is followed by a rest of 200 times its length, within these bounds. */
const MIN_REST_MS = 30_000;
const MAX_REST_MS = 86_400_000;
const REST_RATIO = 200;

export class Collector {
  /** By node. */
  readonly #garbage = new Map<number, Set<string>>();
  /** The session in which each node was last swept. */
  readonly #swept = new Map<number, string>();
  #isCollecting = false;
  #scrub: { rest: Iterator<RemoteExtent>; beganAt: number; bytes: number } | null = null;
  #isVerifying = false;
  #scrubAt: number;
  isClosed = false;

  constructor(
    private readonly host: ExtentHost,
    private readonly map: ExtentMap,
    private readonly slices: Slices,
    private readonly minRestMs = MIN_REST_MS,
  ) {
    this.#scrubAt = host.nowMs() + minRestMs;
  }

  add({ key, copies }: Pick<RemoteExtent, 'key' | 'copies'>): void {
    for (const copy of copies) this.#addName(copy.node, nameOf(key, copy));
  }

  #addName(node: number, name: string): void {
    this.slices.bad.delete(name);
    this.#garbage.set(node, (this.#garbage.get(node) ?? new Set<string>()).add(name));
  }

  /** Whether the node is known to have no file that the map does not name. */
  isClean(node: number): boolean {
    const hasSpare = [...this.slices.spares.values()].flat().some((copy) => copy.node === node);
    return (
      !hasSpare && !this.#garbage.get(node)?.size && this.#swept.get(node) === this.slices.node(node)?.session
    );
  }

  tick(): void {
    if (!this.#isCollecting) void this.#collect();
    if (!this.#isVerifying && this.host.nowMs() >= this.#scrubAt) void this.#verify();
  }

  async #collect(): Promise<void> {
    this.#isCollecting = true;
    try {
      for (const { index, session } of this.slices.nodes)
        if (session !== null && this.#swept.get(index) !== session) await this.#sweep(index, session);
      await this.#releaseSpares();
      for (const node of this.#garbage.keys()) if (!this.slices.node(node)) this.#garbage.delete(node);
      const due = [...this.#garbage]
        .filter(([node, names]) => names.size > 0 && this.slices.isUp(node))
        .map(([node, names]) => [node, [...names]] as const);
      if (due.length === 0 || this.isClosed || !(await this.host.checkpoint())) return;
      await Promise.all(due.map(([node, names]) => this.#remove(node, names)));
    } finally {
      this.#isCollecting = false;
    }
  }

  async #remove(node: number, names: readonly string[]): Promise<void> {
    for (let first = 0; first < names.length && !this.isClosed; first += BATCH_NAMES) {
      const batch = names.slice(first, first + BATCH_NAMES);
      if (!(await succeeds(this.host.holder(node).remove(batch)))) return;
      for (const name of batch) this.#garbage.get(node)?.delete(name);
    }
  }

  async #sweep(node: number, session: string): Promise<void> {
    const holder = this.host.holder(node);
    const before = this.#namesOn(node);
    const listed = await holder.list().catch(() => null);
    if (listed === null || this.isClosed) return;
    const named = this.#namesOn(node);
    const present = new Set(listed);
    for (const name of before) if (named.has(name) && !present.has(name)) this.slices.bad.add(name);
    const unnamed: string[] = [];
    const foreign: string[] = [];
    for (const name of listed) {
      if (named.has(name) || this.slices.arriving.has(name) || this.#garbage.get(node)?.has(name)) continue;
      if (parseName(name).lineage === this.host.lineage()) unnamed.push(name);
      else foreign.push(name);
    }
    for (const name of unnamed) if (!(await this.#classify(node, name))) return;
    // They belong to storage that an operator has given up, whose remains are kept.
    if (foreign.length > 0 && !(await this.host.checkpoint())) return;
    for (let first = 0; first < foreign.length; first += BATCH_NAMES)
      if (!(await succeeds(holder.keepAside(foreign.slice(first, first + BATCH_NAMES))))) return;
    this.#swept.set(node, session);
  }

  /** Makes an unnamed copy a spare or garbage. @returns false when its node did not respond */
  async #classify(node: number, name: string): Promise<boolean> {
    const { key, ...rest } = parseName(name);
    const extent = this.map.extents.get(key);
    const spares = this.slices.spares.get(key) ?? [];
    if (spares.some((spare) => nameOf(key, spare) === name)) return true;
    const isIntact = extent !== undefined && (await this.#isIntact(node, name, extent));
    if (isIntact === null) return false;
    if (isIntact) this.slices.spares.set(key, [...spares, { node, ...rest }]);
    else this.#addName(node, name);
    return true;
  }

  async #releaseSpares(): Promise<void> {
    const { slices } = this;
    for (const [key, copies] of slices.spares) {
      const extent = this.map.extents.get(key);
      if (extent && copies.some((spare) => slices.node(spare.node) && !slices.isBad(extent, spare))) {
        // Copies that are known to be bad or away are not read again at each tick.
        if (!extent.copies.some((copy) => slices.isGood(extent, copy))) continue;
        if (!(await this.#verifyCopies(extent))) continue;
      }
      slices.spares.delete(key);
      this.add({ key, copies });
    }
  }

  /** @returns null when the node did not respond */
  #isIntact(node: number, name: string, { length }: RemoteExtent): Promise<boolean | null> {
    return this.host
      .holder(node)
      .verify(name, length)
      .catch(() => null);
  }

  #namesOn(node: number): Set<string> {
    const names = new Set<string>();
    if (!this.map.heldBytes.has(node)) return names;
    for (const { key, copies } of this.map.extents.values())
      for (const copy of copies) if (copy.node === node) names.add(nameOf(key, copy));
    return names;
  }

  /** Continues the scrub until it is ahead of its rate. */
  async #verify(): Promise<void> {
    const { host } = this;
    this.#isVerifying = true;
    this.#scrub ??= { rest: this.map.extents.values(), beganAt: host.nowMs(), bytes: 0 };
    const scrub = this.#scrub;
    while (!this.isClosed && scrub.bytes <= (host.nowMs() - scrub.beganAt) * SCRUB_BYTES_PER_MS) {
      const { done, value: extent } = scrub.rest.next();
      if (done) {
        // In proportion to the least rest, so that one setting speeds up both.
        const restMs =
          this.minRestMs * Math.max(1, ((host.nowMs() - scrub.beganAt) * REST_RATIO) / MIN_REST_MS);
        this.#scrubAt = host.nowMs() + Math.min(MAX_REST_MS, restMs);
        this.#scrub = null;
        // A write that was given up for lost may have arrived after all.
        if (scrub.bytes > 0) this.#swept.clear();
        break;
      }
      scrub.bytes += extent.length;
      await this.#verifyCopies(extent);
    }
    this.#isVerifying = false;
  }

  /** @returns whether one of them is intact */
  async #verifyCopies(extent: RemoteExtent): Promise<boolean> {
    let hasIntact = false;
    for (const copy of extent.copies) {
      if (!this.slices.isUp(copy.node)) continue;
      const name = nameOf(extent.key, copy);
      const isIntact = await this.#isIntact(copy.node, name, extent);
      hasIntact ||= isIntact === true;
      if (isIntact === true) this.slices.bad.delete(name);
      else if (isIntact === false && this.map.extents.get(extent.key)?.copies.includes(copy))
        this.slices.bad.add(name);
    }
    return hasIntact;
  }
}

/** What fails is tried again at the next tick. */
const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );
