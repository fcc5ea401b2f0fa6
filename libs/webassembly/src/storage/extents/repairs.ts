import type { EvictionHooks } from './evictions.js';
import type { ExtentStore } from './extent-store.js';
import { decodePart, type ExtentCopy, nameOf, type RemoteExtent, rangeOf, storedLength } from './format.js';
import type { ExtentHost } from './host.js';
import { placeCopy, type Slice } from './placement.js';
import type { Slices } from './slices.js';

/** The copies of a node that is away for longer are made anew on others. */
const REPLACE_AFTER_MS = 60_000;
const REPAIRS_AT_ONCE = 2;

/** Replaces copies that are damaged or lost, or on a slice that is leaving or too full. A copy is dropped only for a new one. */
export class Repairs {
  #isRunning = false;
  /** Extents that have been reported as beyond repair. */
  readonly #reported = new WeakSet<RemoteExtent>();
  /** The latest pass has replaced a copy. */
  isProgressing = false;

  constructor(
    private readonly host: ExtentHost,
    private readonly store: ExtentStore,
    private readonly slices: Slices,
    private readonly hooks: EvictionHooks & { mustShed(slice: Slice): boolean; isClosed(): boolean },
  ) {}

  async run(): Promise<void> {
    const { map, geometry } = this.store;
    if (this.#isRunning) return;
    const view = this.slices.view();
    if (this.slices.bad.size === 0 && ![...map.heldBytes.keys()].some((node) => this.#isUnfit(node, view))) {
      this.isProgressing = false;
      return;
    }
    this.#isRunning = true;
    const rest = map.extents.values();
    let replaced = 0;
    const work = async (): Promise<void> => {
      let room: Uint8Array | undefined;
      for (let view = this.slices.view(), next = rest.next(); !next.done; next = rest.next()) {
        const plan = this.#plan(next.value, view);
        if (plan === null || this.hooks.isClosed()) continue;
        room ??= new Uint8Array(storedLength(geometry, geometry.extentBytes));
        if (await this.#replace(next.value, plan.old, plan.node, room)) replaced++;
        this.isProgressing ||= replaced > 0;
        view = this.slices.view();
      }
    };
    await Promise.all(Array.from({ length: REPAIRS_AT_ONCE }, work));
    this.isProgressing = replaced > 0;
    this.#isRunning = false;
  }

  #isLeaving(node: number): boolean {
    return this.slices.node(node)?.isRetiring !== false || this.slices.downMs(node) > REPLACE_AFTER_MS;
  }

  #isUnfit(node: number, view: readonly Slice[]): boolean {
    return this.#isLeaving(node) || this.hooks.mustShed(view.find(({ index }) => index === node)!);
  }

  #plan(extent: RemoteExtent, view: readonly Slice[]): { old: ExtentCopy; node: number } | null {
    const { slices } = this;
    const { copies } = extent;
    const sources = slices.sourcesOf(extent);
    const isLost = sources.every((copy) => slices.isBad(extent, copy) || !slices.node(copy.node));
    if (isLost && !this.#reported.has(extent)) {
      this.#reported.add(extent);
      this.host.report('damaged', extent.key, copies[0]!.node);
    }
    if (!sources.some(({ node }) => slices.isUp(node))) return null;
    const hasGood = sources.some((copy) => slices.isGood(extent, copy));
    for (const old of copies) {
      const isUnfit = this.#isUnfit(old.node, view);
      // Without a good copy, only what is certainly all that remains moves: an absent node may have a better one.
      if (!hasGood && !(isUnfit && slices.isUp(old.node))) continue;
      const isOpen = view.some(({ index, isOpen }) => index === old.node && isOpen);
      const isBad = slices.isBad(extent, old);
      if (isBad && !isUnfit && isOpen) return { old, node: old.node };
      if (!isUnfit && !isBad) continue;
      const debtBytes = this.#isLeaving(old.node) ? this.host.stagingBytes / 2 : 0;
      const taken = copies.map(({ node }) => node);
      const node = placeCopy(view, taken, debtBytes);
      if (node !== null) return { old, node };
    }
    return null;
  }

  async #replace(extent: RemoteExtent, old: ExtentCopy, node: number, room: Uint8Array): Promise<boolean> {
    const { host, hooks, slices } = this;
    const { key, copies: before } = extent;
    let isReplaced = false;
    try {
      const gathered = await this.#gather(extent, old, room);
      if (gathered === null) return false;
      const wasBad = slices.isBad(extent, old);
      const unused = await slices.put(extent, gathered.stored, [node], async (added) => {
        do if (!(await hooks.thawed())) return false;
        while (host.isFrozen());
        const isCurrent = this.store.map.extents.get(key)?.copies === before;
        if (!isCurrent || !slices.areStaying(added)) return false;
        host.change({ kind: 'copies', key, copies: [...before.filter((copy) => copy !== old), ...added] });
        if (!gathered.isIntact) slices.bad.add(nameOf(key, added[0]!));
        else if (wasBad) host.report('repaired', key, old.node);
        isReplaced = true;
        return true;
      });
      hooks.unused({ key, copies: unused });
    } catch (error) {
      slices.failure = (error as Error).message;
    }
    hooks.ended(0);
    return isReplaced;
  }

  /**
   * Each part from a copy that has it. A part that none has stays as it is in `old`, so the damage moves with the extent.
   * @returns null when that would be needed, and `old` cannot be read or is to be repaired in place
   */
  async #gather(
    extent: RemoteExtent,
    old: ExtentCopy,
    room: Uint8Array,
  ): Promise<{ stored: Uint8Array; isIntact: boolean } | null> {
    const { slices } = this;
    const { geometry } = this.store;
    const { key, length } = extent;
    const stored = room.subarray(0, storedLength(geometry, length));
    const missing = new Set(
      Array.from({ length: Math.ceil(length / geometry.partBytes) }, (_, part) => part),
    );
    let isOldRead = false;
    for (const copy of [...slices.sourcesOf(extent).filter((each) => each !== old), old]) {
      if (missing.size === 0 || !slices.isUp(copy.node)) continue;
      const name = nameOf(key, copy);
      isOldRead = copy === old;
      for (const part of [...missing]) {
        const [at, count] = rangeOf(geometry, length, part);
        const found = await this.host
          .holder(copy.node)
          .get(name, at, stored.subarray(at, at + count))
          .catch(() => null);
        if (found === null) {
          isOldRead = false;
          break;
        }
        stored.fill(0, at + found.length, at + count);
        if (found.length === count && decodePart(key, part, found) !== null) missing.delete(part);
        else if (this.store.map.extents.has(key) && slices.sourcesOf(extent).includes(copy))
          slices.bad.add(name);
      }
    }
    const isIntact = missing.size === 0;
    return isIntact || (isOldRead && this.#isLeaving(old.node)) ? { stored, isIntact } : null;
  }
}
