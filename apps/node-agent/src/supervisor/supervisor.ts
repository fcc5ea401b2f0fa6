import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  type ContainerSpec,
  type ContainerState,
  containerName,
  DrvsError,
  msg,
  type StoredCopy,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { checkDrvmId, signal, userFor } from '@drvs/dvos/host';
import { certificateRequest, newKey } from './certificate-request.js';
import { ContainerSupervisor } from './container-supervisor.js';
import { DrvmStore, diskBytes, REMOVED_SUFFIX } from './drvm-store.js';
import { findContainers } from './find-containers.js';
import { blameFullDisk, FREE_FOR_NEW_BYTES, FREE_TO_START_BYTES, requireFreeBytes } from './free-disk.js';
import { newestKey } from './key-ring.js';
import type { SupervisorSettings } from './settings.js';
import { describeStored } from './stored-copy.js';

/** DRVMs on one node at most: each is a process, a port and a folder. */
const MAX_DRVMS = 4_096;
/** For a container that has to start again at another address. */
const READDRESS_GRACE_MS = 5_000;

/** All DRVMs of this node. Each call may be made twice with the effect of once. */
export class Supervisor {
  readonly #containers = new Map<string, ContainerSupervisor>();
  #diskBytes = 0;
  /** prepare, one after another: ports and host users are chosen from what is free. */
  readonly #preparations = new SerialQueue();

  /**
   * @param root folder of the DRVMs' folders, absolute and resolved.
   * @param host address on which containers listen.
   */
  constructor(
    private readonly root: string,
    private readonly host: string,
    private readonly settings: SupervisorSettings,
  ) {}

  /** Adopts what runs, starts what should run (unless `resumes` is false), and finishes removals that were cut short. */
  async open({ resumes = true } = {}): Promise<void> {
    mkdirSync(this.root, { recursive: true, mode: 0o711 });
    for (const entry of readdirSync(this.root, { withFileTypes: true })) {
      const path = join(this.root, entry.name);
      if (entry.name.endsWith(REMOVED_SUFFIX)) rmSync(path, { recursive: true, force: true });
      else if (entry.isDirectory()) this.#open(entry.name);
    }
    await this.#removeOrphanGroups();
    if (!resumes) return;
    await Promise.all(
      [...this.#containers.values()].map((container) =>
        this.#resume(container).catch((error: unknown) =>
          this.settings.log.error({ drvm: container.drvmId, err: error }, 'DRVM cannot be resumed'),
        ),
      ),
    );
  }

  /** The API learns of a new address from the next report, and notifies the peers. */
  async #resume(container: ContainerSupervisor): Promise<void> {
    const { store, drvmId, spec } = container;
    const { host } = this;
    const place = store.place();
    if (place?.host !== host) await container.park(READDRESS_GRACE_MS);
    if (!place || !spec || !store.repair()) {
      this.settings.log.warn(
        { drvm: drvmId },
        'state files are missing or damaged; waiting for the API to provide them',
      );
      return;
    }
    if (place.host !== host) {
      this.settings.log.info({ drvm: drvmId, from: place.host, to: host }, 'the address has changed');
      store.setSpec({
        ...spec,
        peers: spec.peers.map((peer) => (peer.index === spec.index ? { ...peer, host } : peer)),
      });
      store.setPlace({ ...place, host });
      this.#open(drvmId);
    }
    this.get(drvmId).resume();
  }

  #open(drvmId: string): void {
    try {
      const store = new DrvmStore(join(this.root, checkDrvmId(drvmId)), drvmId);
      this.#containers.set(drvmId, new ContainerSupervisor(store, this.settings));
    } catch (error) {
      // One damaged folder must not keep the others from running.
      this.settings.log.error({ drvm: drvmId, err: error }, 'DRVM cannot be read and is skipped');
    }
  }

  /** Groups of DRVMs that are not here, and of runs of the loader that outlived their agent. */
  async #removeOrphanGroups(): Promise<void> {
    const { tree, hierarchies, drivers, log } = this.settings;
    if (tree.isEmpty) return;
    for (const name of drivers.list()) if (!existsSync(join(this.root, name))) await drivers.remove(name);
    for (const slot of tree.children('loader')) await tree.group('loader', slot).remove();
    for (const name of tree.children('drvms')) {
      // A DRVM whose files cannot be read is not here in memory, but it is on disk, and may run.
      if (existsSync(join(this.root, name))) continue;
      log.warn({ drvm: name }, 'removing the control group of a DRVM that is not here');
      await hierarchies.remove('drvms', name);
    }
  }

  /** Of all containers here, running or not. */
  ports(): Set<number> {
    return new Set([...this.#containers.values()].flatMap(({ store }) => store.place()?.port ?? []));
  }

  /** The digests of the images of all containers here, running or not. */
  images(): string[] {
    return [...this.#containers.values()].flatMap(({ spec }) => this.settings.drivers.imageOf(spec) ?? []);
  }

  async prepare(
    drvmId: string,
    index: number,
  ): Promise<{ certificateRequest: string; host: string; port: number }> {
    checkDrvmId(drvmId);
    return this.#preparations.run(() => this.#prepare(drvmId, index));
  }

  async #prepare(drvmId: string, index: number) {
    if (!this.#containers.has(drvmId) && this.#containers.size >= MAX_DRVMS) {
      throw new DrvsError('InsufficientResources', msg`this node already has ${MAX_DRVMS} DRVMs`);
    }
    requireFreeBytes(
      this.root,
      this.#containers.get(drvmId)?.spec ? FREE_TO_START_BYTES : FREE_FOR_NEW_BYTES,
    );
    const store = new DrvmStore(join(this.root, drvmId), drvmId);
    store.create();
    const before = store.place();
    const container = this.#containers.get(drvmId);
    if (before && before.index !== index && container?.spec) {
      throw new DrvsError(
        'StateConflict',
        msg`DRVM ${drvmId} has index ${before.index} on this node, not ${index}`,
        { hint: 'The index never changes. Delete the DRVM on this node first.' },
      );
    }
    const others = [...this.#containers.values()].flatMap((other) => {
      const place = other.drvmId === drvmId ? null : other.store.place();
      return place ? [place] : [];
    });
    const { ports, privileges } = this.settings;
    const port = before?.port ?? (await ports.choose(new Set(others.map((place) => place.port))));
    const taken = new Set(others.flatMap(({ uid }) => (uid === null ? [] : [uid])));
    const uid = before?.uid ?? (privileges.users ? userFor(drvmId, privileges.users, taken) : null);
    let key = store.key();
    if (key === null) {
      key = newKey();
      store.setKey(key);
    }
    store.setPlace({ index, port, host: this.host, uid });
    if (!container) this.#open(drvmId);
    return {
      certificateRequest: await certificateRequest(newestKey(key), containerName(drvmId, index)),
      host: this.host,
      port,
    };
  }

  async start(spec: ContainerSpec, cancelled: AbortSignal): Promise<ContainerState> {
    await this.settings.drivers.admit(spec, cancelled);
    return this.get(spec.drvmId).start(spec).catch(this.#blameDisk);
  }

  async update(spec: ContainerSpec): Promise<ContainerState> {
    return this.get(spec.drvmId).update(spec).catch(this.#blameDisk);
  }

  readonly #blameDisk = (error: unknown): never => {
    throw blameFullDisk(this.root, error);
  };

  async stop(drvmId: string, graceMs: number): Promise<void> {
    checkDrvmId(drvmId);
    await this.#containers.get(drvmId)?.stop(graceMs);
  }

  async remove(drvmId: string): Promise<void> {
    checkDrvmId(drvmId);
    const container = this.#containers.get(drvmId);
    if (container) {
      await container.remove();
      this.#containers.delete(drvmId);
    } else await this.#removeUnread(drvmId);
  }

  /** A DRVM whose files could not be read can still be removed, with what runs of it. */
  async #removeUnread(drvmId: string): Promise<void> {
    const { tree, hierarchies, drivers } = this.settings;
    const root = join(this.root, drvmId);
    await drivers.remove(drvmId);
    if (!tree.isEmpty) await hierarchies.remove('drvms', drvmId);
    for (const found of findContainers(root)) signal(found, 'SIGKILL');
    this.settings.devices.withdraw(drvmId, []);
    await new DrvmStore(root, drvmId).remove();
  }

  all(): ContainerSupervisor[] {
    return [...this.#containers.values()];
  }

  list(): ContainerState[] {
    return [...this.#containers.values()].map((container) => {
      const report = { ...container.report(), host: this.host };
      const isRetrying = report.state === 'starting' || report.state === 'failed';
      // Trying again cannot help; the API prepares a stopped container anew.
      return isRetrying && !container.store.repair()
        ? { ...report, state: 'stopped', detail: 'its state files are lost' }
        : report;
    });
  }

  describe(drvmId: string): StoredCopy | null {
    return describeStored(new DrvmStore(join(this.root, checkDrvmId(drvmId)), drvmId));
  }

  /** @throws DrvsError NotFound. */
  get(drvmId: string): ContainerSupervisor {
    const container = this.#containers.get(checkDrvmId(drvmId));
    if (!container) {
      throw new DrvsError('NotFound', msg`DRVM ${drvmId} does not exist on this node`, {
        hint: 'Call drvm.prepare first.',
      });
    }
    return container;
  }

  /** Bytes on disk of all DRVMs, as last measured. */
  get diskBytes(): number {
    return this.#diskBytes;
  }

  async measureDisk(): Promise<void> {
    this.#diskBytes = await diskBytes(this.root);
  }

  /** Leaves every container running for the next agent. */
  async leave(): Promise<void> {
    await Promise.all([...this.#containers.values()].map((container) => container.leave()));
    await this.settings.ports.releaseAll();
  }

  /** Stops every container; the next agent starts those again that are wanted. */
  async park(graceMs: number): Promise<void> {
    await Promise.all([...this.#containers.values()].map((container) => container.park(graceMs)));
  }
}
