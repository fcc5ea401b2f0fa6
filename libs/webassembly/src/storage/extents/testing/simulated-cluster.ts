/** The storage of one DRVM in virtual time: the real VFS, stores and Placer, on disks and a network that a seed controls. */
import { spreadCapacity } from '@drvs/contracts';
import type { ServerPort } from '../../../abi/server.js';
import { HostFileStore } from '../../vfs/host-store.js';
import { VfsServer } from '../../vfs/main.js';
import { PAGE_BYTES } from '../../vfs/page-cache.js';
import { FailingHost } from '../../vfs/testing/failing-host.js';
import { type Geometry, isIntact, parseName } from '../format.js';
import type { ExtentHost, Holder } from '../host.js';
import { Placer } from '../placer.js';

export const TINY: Geometry = { extentBytes: 2 * PAGE_BYTES, partBytes: PAGE_BYTES / 2 };
export const SLICE_BYTES = 8 * TINY.extentBytes;
const FOLDER = '/data';
const PORT: ServerPort = { reply() {}, notify() {}, isOwn() {}, post() {}, putBack() {}, now: () => 0 };

export interface SimulatedNode {
  readonly index: number;
  readonly files: Map<string, Uint8Array>;
  session: string | null;
  isRetiring: boolean;
}

/** Its timer does nothing: the simulation decides when it ticks. */
class SteppedStore extends HostFileStore {
  override tick(): void {}

  step(): void {
    super.tick();
  }
}

export interface StoreCopy {
  readonly node: number;
  readonly disk: FailingHost;
  readonly files: SteppedStore;
  readonly vfs: VfsServer;
}

/** A mistake, planted in what the Placer is given. */
export interface Plant {
  host?(host: ExtentHost, cluster: SimulatedCluster): Partial<ExtentHost>;
  store?(copy: StoreCopy): void;
}

export class SimulatedCluster {
  readonly nodes = new Map<number, SimulatedNode>();
  /** Requests and responses on their way. */
  readonly pending: (() => void)[] = [];
  primary: StoreCopy;
  replica: StoreCopy | null = null;
  placer!: Placer;
  nowMs = 0;
  isFrozen = false;
  #nextIndex = 0;

  constructor(
    readonly copies: number,
    readonly random: () => number,
    private readonly plant: Plant,
  ) {
    for (let count = 0; count < copies + 2; count++) this.addNode();
    this.primary = this.#open(0, new FailingHost());
    this.#serve(1);
  }

  get usableBytes(): number {
    const sizes = [...this.nodes.values()].filter(({ isRetiring }) => !isRetiring).map(() => SLICE_BYTES);
    return spreadCapacity(sizes, this.copies);
  }

  addNode(): void {
    const index = this.#nextIndex++;
    this.nodes.set(index, { index, files: new Map(), session: 'first', isRetiring: false });
  }

  /** Runs a change on the primary and on the replica. @throws what the primary throws; Error when the two differ */
  replicated<T>(work: (vfs: VfsServer) => T): T {
    const [own, other] = [this.primary, this.replica].map((copy) => {
      try {
        return copy && { result: work(copy.vfs), next: copy.vfs.state.tree.nextNumber };
      } catch (error) {
        return { error };
      }
    });
    // One that refuses a change is filled anew, as in a DRVM.
    if (other && 'error' in other && !('error' in own!)) this.#fillReplica(this.replica!.node);
    else if (other && other.next !== own!.next) throw new Error('the replica has diverged');
    if ('error' in own!) throw own.error;
    return own!.result;
  }

  /** Of what the primary had not synced, any part survives. */
  cutPower(): void {
    const { node, disk, files } = this.primary;
    this.placer.close();
    files.abandon();
    disk.restart(() => this.random() < 0.5);
    this.primary = this.#open(node, disk);
    this.#serve(this.replica?.node ?? 1);
  }

  failOver(): void {
    const former = this.primary;
    this.placer.close();
    former.files.abandon();
    this.primary = this.replica!;
    this.replica = null;
    this.#serve(former.node);
  }

  close(): void {
    this.placer.close();
    this.primary.files.abandon();
    this.replica?.files.abandon();
  }

  #open(node: number, disk: FailingHost): StoreCopy {
    const files = new SteppedStore({ dataFolder: FOLDER, host: disk });
    const devices = { terminal: { write: () => 0, at: () => undefined }, random: () => {} };
    const vfs = new VfsServer({
      port: PORT,
      store: files,
      geometry: TINY,
      devices,
      limitBytes: this.usableBytes,
    });
    const copy = { node, disk, files, vfs };
    this.plant.store?.(copy);
    return copy;
  }

  #fillReplica(node: number): void {
    const { disk, files, vfs } = this.primary;
    this.replica?.files.abandon();
    files.flush();
    const target = new FailingHost();
    const copyAll = (path: string): void => {
      for (const name of disk.list(path)) copyAll(`${path}/${name}`);
      if (disk.sizeOf(path) < 0) return;
      const [from, to, bytes] = [
        disk.open(path, false),
        target.open(path, true),
        new Uint8Array(disk.sizeOf(path)),
      ];
      disk.read(from, bytes, 0, bytes.length, 0);
      target.write(to, [bytes], 0);
      target.sync(to);
      target.syncFolder(path.slice(0, path.lastIndexOf('/')));
    };
    copyAll(FOLDER);
    this.replica = this.#open(node, target);
    this.replica.vfs.state.tree.reserve(vfs.state.tree.nextNumber);
  }

  #serve(replicaNode: number): void {
    if (this.copies > 1) this.#fillReplica(replicaNode);
    const { primary } = this;
    const host: ExtentHost = {
      copies: this.copies,
      stagingBytes: 2 * TINY.extentBytes,
      nodes: () =>
        Array.from(this.nodes.values(), ({ index, session, isRetiring }) => {
          const hasStore = index === primary.node || index === this.replica?.node;
          return { index, diskBytes: SLICE_BYTES, session, isRetiring, store: hasStore ? 'has' : null };
        }),
      holder: (node) => this.#holder(node),
      mayOverflow: () => true,
      isFrozen: () => this.isFrozen || this.primary !== primary,
      change: (change) => this.replicated(({ control }) => control.changeExtents(change)),
      checkpoint: async () => {
        await this.#travel();
        if (this.primary !== primary) return false;
        // Only the journal, as a checkpoint does.
        for (const copy of [primary, this.replica]) copy?.files.sync(0);
        return true;
      },
      lineage: () => 0,
      wake() {},
      report() {},
      nowMs: () => this.nowMs,
      random: (bits) => 1 + Math.floor(this.random() * (2 ** bits - 1)),
    };
    this.placer = new Placer({ ...host, ...this.plant.host?.(host, this) }, primary.vfs.state.store, 2_000);
  }

  #travel(): Promise<void> {
    return new Promise((resolve) => this.pending.push(resolve));
  }

  #holder(index: number): Holder {
    const call = async <T>(work: (files: Map<string, Uint8Array>) => T): Promise<T> => {
      const session = this.nodes.get(index)?.session;
      const requireLink = async (): Promise<void> => {
        await this.#travel();
        if (!session || this.nodes.get(index)?.session !== session) throw new Error('the link is down');
      };
      await requireLink();
      const result = work(this.nodes.get(index)!.files);
      await requireLink();
      return result;
    };
    const remove = (names: readonly string[]) =>
      call((files) => {
        for (const name of names) files.delete(name);
      });
    return {
      put: (name, stored) => call((files) => void files.set(name, new Uint8Array(stored))),
      async get(name, at, into) {
        const bytes = await call(
          (files) => files.get(name)?.slice(at, at + into.length) ?? new Uint8Array(0),
        );
        into.set(bytes);
        return into.subarray(0, bytes.length);
      },
      verify: (name, length) =>
        call((files) => isIntact(TINY, parseName(name).key, length, files.get(name) ?? new Uint8Array(0))),
      list: () => call((files) => [...files.keys()]),
      remove,
      keepAside: remove,
    };
  }
}
