/** Random file operations and faults on a SimulatedCluster, judged against files in memory. */
import { DrvsError } from '@drvs/contracts';
import { OK } from '../../../abi/statuses.js';
import { resize } from '../../vfs/link.js';
import { LATER } from '../extent-store.js';
import { type ExtentCopy, isIntact, nameOf } from '../format.js';
import { type Plant, SimulatedCluster, type SimulatedNode, SLICE_BYTES, TINY } from './simulated-cluster.js';

const NAMES = ['/home/a', '/home/b', '/home/c'];
const SNAPSHOT = '/.snapshots/one';
const MAX_FILE_BYTES = 7 * TINY.extentBytes;
/** A step takes this long on average; what has not happened after so many never will. */
const STEP_MS = 20;

const MAX_STEPS = 3_000;
const DAY_MS = 86_400_000;

interface ModelFile {
  bytes: Buffer;
  /** Bytes from the beginning that a loss of power must leave, but for those in `changed`. */
  stableBytes: number;
  changed: [from: number, to: number][];
}

class Simulation {
  readonly counters = { evictedPeak: 0, powerCuts: 0, failovers: 0, drains: 0, damaged: 0, full: 0 };
  readonly #cluster: SimulatedCluster;
  #files = new Map<string, ModelFile>();
  #state: number;

  constructor(seed: number, copies: number, plant: Plant) {
    this.#state = seed * 7_919;
    this.#cluster = new SimulatedCluster(copies, () => this.#random(), plant);
  }

  /** mulberry32 */
  #random(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let bits = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    bits = (bits + Math.imul(bits ^ (bits >>> 7), 61 | bits)) ^ bits;
    return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
  }

  #below(bound: number): number {
    return Math.floor(this.#random() * bound);
  }

  #pick<T>(items: Iterable<T>): T | undefined {
    const all = [...items];
    return all[this.#below(all.length)];
  }

  get #store() {
    return this.#cluster.primary.vfs.state.store;
  }

  async run(operations: number): Promise<void> {
    const weighted: [number, () => void | Promise<void>][] = [
      [40, () => this.#write()],
      [5, () => this.#truncate()],
      [1, () => this.#remove()],
      [8, () => this.#check(this.#pick(this.#files.keys()))],
      [5, () => this.#sync()],
      [3, () => this.#snapshot()],
      [4, () => this.#cutPower()],
      [2, () => this.#failOver()],
      [3, () => this.#flap()],
      [2, () => this.#drain()],
      [2, () => this.#damage()],
      [3, () => this.#freeze()],
      [1, () => this.#strand()],
    ];
    const choices = weighted.flatMap(([weight, operation]) =>
      Array<typeof operation>(weight).fill(operation),
    );
    try {
      this.#cluster.replicated(({ control }) => control.makeDirectory('/.snapshots'));
      this.#sync();
      for (let count = 0; count < operations; count++) {
        await this.#pick(choices)!();
        for (let steps = this.#below(6); steps > 0; steps--) await this.#step();
      }
      await this.#finish();
    } finally {
      this.#cluster.close();
    }
  }

  async #step(): Promise<void> {
    const cluster = this.#cluster;
    cluster.nowMs += this.#below(2 * STEP_MS);
    if (this.#random() < 0.2) cluster.placer.tick();
    if (this.#random() < 0.1) this.#pick([cluster.primary, cluster.replica])?.files.step();
    cluster.pending.splice(this.#below(cluster.pending.length), 1)[0]?.();
    await new Promise(setImmediate);
    const { extents } = this.#store.map;
    this.counters.evictedPeak = Math.max(this.counters.evictedPeak, extents.size);
    for (const { copies } of extents.values())
      if (new Set(copies.map(({ node }) => node)).size !== cluster.copies)
        throw new Error(`an extent is on ${copies.map(({ node }) => node)}`);
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    for (let steps = 0; !isDone(); steps++) {
      if (steps > MAX_STEPS) throw new Error(`never: ${what}`);
      await this.#step();
    }
  }

  /** Repeats what has to wait for extents, as the container does. */
  async #patiently<T>(work: () => T): Promise<T> {
    let result!: T;
    await this.#until('a call gets its extents', () => {
      const { waits } = this.#store;
      try {
        result = work();
        return true;
      } catch (error) {
        if (this.#store.waits === waits) throw error;
        return false;
      }
    });
    return result;
  }

  async #write(): Promise<void> {
    const cluster = this.#cluster;
    const path = this.#pick(NAMES)!;
    const file = this.#files.get(path) ?? { bytes: Buffer.alloc(0), stableBytes: 0, changed: [] };
    const offset =
      this.#random() < 0.6 ? file.bytes.length : this.#below(file.bytes.length + TINY.extentBytes);
    const bytes = Buffer.alloc(1 + this.#below(TINY.extentBytes * 1.5), `${this.#random()}`);
    const end = offset + bytes.length;
    if (end > MAX_FILE_BYTES || !this.#hasRoom(end - file.bytes.length)) return;
    let status = LATER;
    await this.#until('a write gets room', () => {
      status = cluster.placer.admit(bytes.length);
      return status !== LATER;
    });
    if (status !== OK) {
      // A snapshot keeps its heads on the primary, so less than the usable size may fit then.
      if (!this.#hasSnapshot) throw new Error('ENOSPC below the usable size');
      this.counters.full++;
      return this.#snapshot();
    }
    try {
      await this.#patiently(() =>
        cluster.replicated(({ control }) => control.writeFile(path, bytes, { offset })),
      );
    } catch (error) {
      if (DrvsError.from(error).code !== 'InsufficientResources' || !this.#hasSnapshot) throw error;
      return this.#snapshot();
    }
    file.bytes = Buffer.concat([file.bytes], Math.max(end, file.bytes.length));
    file.bytes.set(bytes, offset);
    file.changed.push([offset, end]);
    this.#files.set(path, file);
  }

  #hasRoom(bytes: number): boolean {
    return this.#store.tree.usedBytes + bytes + 8_192 < this.#cluster.primary.vfs.state.limitBytes;
  }

  #truncate(): void {
    const path = this.#pick(NAMES)!;
    const file = this.#files.get(path);
    const size = this.#random() < 0.1 ? 0 : this.#below(MAX_FILE_BYTES);
    if (file === undefined || !this.#hasRoom(size - file.bytes.length)) return;
    const status = this.#cluster.replicated(({ control, state }) => {
      control.stat(path);
      return resize(state, state.lookup.inode!, size);
    });
    if (status !== OK) throw new Error(`${path} cannot be truncated: ${status}`);
    file.bytes = Buffer.concat([file.bytes], size);
    file.stableBytes = Math.min(file.stableBytes, size);
  }

  #remove(): void {
    const path = this.#pick(NAMES)!;
    if (this.#files.delete(path)) this.#cluster.replicated(({ control }) => control.remove(path));
  }

  #sync(): void {
    this.#cluster.replicated(({ control }) => control.sync());
    for (const file of this.#files.values())
      Object.assign(file, { stableBytes: file.bytes.length, changed: [] });
  }

  get #hasSnapshot(): boolean {
    return this.#cluster.primary.vfs.control.list('/.snapshots').length > 0;
  }

  /** Takes one, or removes the one that there is. */
  #snapshot(): void {
    if (this.#hasSnapshot) {
      this.#cluster.replicated(({ control }) => control.remove(SNAPSHOT, true));
      this.#files = new Map([...this.#files].filter(([path]) => NAMES.includes(path)));
    } else if (this.#hasRoom(this.#store.tree.usedBytes)) {
      this.#cluster.replicated(({ control }) => control.makeDirectory(SNAPSHOT));
      for (const [path, file] of [...this.#files])
        this.#files.set(SNAPSHOT + path, { ...file, bytes: Buffer.from(file.bytes) });
    }
    this.#sync();
  }

  #read(path: string): Promise<Buffer> {
    return this.#patiently(() => Buffer.from(this.#cluster.primary.vfs.control.readFile(path).bytes));
  }

  async #check(path: string | undefined): Promise<void> {
    if (path !== undefined && !(await this.#read(path)).equals(this.#files.get(path)!.bytes))
      throw new Error(`${path} has other bytes than were written`);
  }

  async #cutPower(): Promise<void> {
    this.counters.powerCuts++;
    this.#cluster.cutPower();
    for (const path of new Set([...NAMES, ...this.#files.keys()])) {
      const isThere = this.#cluster.primary.vfs.control.entry(path) !== null;
      const found = isThere ? await this.#read(path) : Buffer.alloc(0);
      const { bytes = found, stableBytes = 0, changed = [] } = this.#files.get(path) ?? {};
      const [expected, actual] = [bytes, found].map((all) => {
        const stable = Buffer.from(all.subarray(0, stableBytes));
        for (const [from, to] of changed) stable.subarray(from, to).fill(0);
        return stable;
      });
      if (!actual!.equals(expected!)) throw new Error(`${path} has lost synced bytes`);
      if (isThere) this.#files.set(path, { bytes: found, stableBytes: found.length, changed: [] });
      else this.#files.delete(path);
    }
  }

  #failOver(): void {
    if (this.#cluster.replica === null) return;
    this.counters.failovers++;
    this.#cluster.failOver();
  }

  #pickHolder(): SimulatedNode {
    const { nodes, primary, replica } = this.#cluster;
    return this.#pick(
      [...nodes.values()].filter(({ index }) => index !== primary.node && index !== replica?.node),
    )!;
  }

  async #flap(): Promise<void> {
    const node = this.#pickHolder();
    node.session = null;
    for (let steps = this.#below(20); steps > 0; steps--) await this.#step();
    if (this.#cluster.copies > 1) await this.#check(this.#pick(this.#files.keys()));
    node.session = `at ${this.#cluster.nowMs} ${this.#random()}`;
  }

  /** The slice is deleted as soon as the API would: when the primary says that it has nothing there. */
  async #drain(): Promise<void> {
    const cluster = this.#cluster;
    const node = this.#pickHolder();
    cluster.addNode();
    node.isRetiring = true;
    await this.#until('a retiring slice is empty', () => {
      cluster.placer.refresh();
      return (
        cluster.placer.slices.heldBytes(node.index) === 0 && cluster.placer.collector.isClean(node.index)
      );
    });
    cluster.nodes.delete(node.index);
    this.counters.drains++;
    await this.#cutPower();
  }

  get #isRedundant(): boolean {
    return [...this.#store.map.extents.values()].every(({ key, length, copies }) =>
      copies.every((copy) => {
        const stored = this.#cluster.nodes.get(copy.node)?.files.get(nameOf(key, copy));
        return stored !== undefined && isIntact(TINY, key, length, stored);
      }),
    );
  }

  async #damage(): Promise<void> {
    const extent = this.#pick(this.#store.map.extents.values());
    if (this.#cluster.copies === 1 || extent === undefined) return;
    const copy = this.#pick(extent.copies)!;
    const { files } = this.#cluster.nodes.get(copy.node)!;
    const name = nameOf(extent.key, copy);
    if (this.#random() < 0.5) files.delete(name);
    else files.get(name)![this.#below(extent.length)]! ^= 1;
    this.counters.damaged++;
    await this.#check(this.#pick(this.#files.keys()));
    await this.#until('a damaged copy is replaced', () => {
      // On to the next scrub.
      if (this.#cluster.pending.length === 0) this.#cluster.nowMs += DAY_MS;
      return this.#isRedundant;
    });
    this.#sync();
  }

  /** A crash has left a new copy that the map does not name, and the named ones are lost or damaged. */
  async #strand(): Promise<void> {
    const cluster = this.#cluster;
    this.#sync();
    const extent = this.#pick(this.#store.map.extents.values());
    if (extent === undefined) return;
    const { key, length, copies } = extent;
    const filesOf = ({ node }: ExtentCopy) => cluster.nodes.get(node)!.files;
    const stored = filesOf(copies[0]!).get(nameOf(key, copies[0]!))!;
    const spare = { node: this.#pickHolder().index, lineage: 0, tag: 1 + this.#below(2 ** 30) };
    filesOf(spare).set(nameOf(key, spare), stored.slice());
    for (const copy of copies) {
      if (this.#random() < 0.5) filesOf(copy).delete(nameOf(key, copy));
      else filesOf(copy).get(nameOf(key, copy))![this.#below(length)]! ^= 1;
    }
    cluster.cutPower();
    await this.#until('an extent is restored from its spare', () => this.#isRedundant);
    this.#sync();
    for (const path of this.#files.keys()) await this.#check(path);
  }

  async #freeze(): Promise<void> {
    const { files } = this.#cluster.primary;
    const { changeCount } = files;
    this.#cluster.isFrozen = true;
    for (let steps = 0; steps < 10; steps++) await this.#step();
    this.#cluster.isFrozen = false;
    if (files.changeCount !== changeCount) throw new Error('the store has changed while it was frozen');
  }

  async #finish(): Promise<void> {
    const { nodes, placer, copies } = this.#cluster;
    for (const path of this.#files.keys()) await this.#check(path);
    if (this.#hasSnapshot) this.#snapshot();
    const storedOn = ({ files }: SimulatedNode): number =>
      [...files.values()].reduce((sum, { length }) => sum + length, 0);
    await this.#until('all slices are within their disks, and have no garbage', () => {
      const all = [...nodes.values()];
      return (
        all.every(
          (node) =>
            placer.excessBytes(node.index) === 0 && storedOn(node) <= SLICE_BYTES + 3 * TINY.extentBytes,
        ) && all.reduce((sum, { files }) => sum + files.size, 0) === copies * this.#store.map.extents.size
      );
    });
    if (!this.#isRedundant) throw new Error('a copy is missing');
  }
}

/** @returns what happened, and the first promise that was broken */
export async function simulateExtents(seed: number, copies: number, plant: Plant = {}, operations = 150) {
  const simulation = new Simulation(seed, copies, plant);
  const violation = await simulation.run(operations).then(
    () => null,
    (error: unknown) => (error as Error).message,
  );
  return { violation, ...simulation.counters };
}
