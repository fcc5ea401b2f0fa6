import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  compareVersions,
  type RpcPeer,
  type StorageReset,
  StorageVersion,
  UNVERSIONED,
} from '@drvs/contracts';
import { OK } from '@drvs/drvmm-core';
import { within } from '@drvs/drvmm-core/async';
import { readJson, writeDurably } from '@drvs/drvmm-core/storage';
import { type HostFileStore, NO_FILE } from '../vfs/host-store.js';
import type { Stamp } from '../vfs/metadata-record.js';
import { ask, emitEvent, handle, peersOf, type StorageHost } from './host.js';

/** Files that change get a new generation this often: a shorter rollback of the only copy goes unnoticed. */
const CHECKPOINT_MS = 2_000;
/** A stop does not wait longer for replicas that may have stopped first. */
const CLOSE_WITHIN_MS = 1_500;
const POLL_MS = 2;

/** Sends a stamp to the replicas, and resolves with whether all that are in sync have it on disk. */
export type Replicate = (stamp: Stamp) => Promise<boolean>;

/**
 * Gives the primary's files their versions, and remembers on every node the latest one that was committed.
 *
 *   stamp in the journal ──▶ durable on the primary and all in-sync replicas ──▶ committed: sent to all nodes and the API
 *
 * So every in-sync copy has at least the committed version. A copy that has left the replica set stays current until
 * the files change; before such a change is acknowledged, a checkpoint fences that copy off.
 */
export class Versions {
  readonly #path: string;
  readonly #timer = setInterval(() => this.#tick(), CHECKPOINT_MS).unref();
  #committed: StorageVersion | null = null;
  /** The store's change count at the last checkpoint. */
  #checkpointed = 0;
  #inProgress = 0;
  #isFenceDue = false;
  #fence: Promise<void> | null = null;

  constructor(
    private readonly host: StorageHost,
    private readonly replicate: Replicate = async () => true,
  ) {
    this.#path = join(host.dataFolder, 'storage.json');
    try {
      this.#committed = readJson(this.#path, StorageVersion);
    } catch (error) {
      // The other nodes and the API know the version too.
      console.error((error as Error).message);
      this.#committed = UNVERSIONED;
    }
  }

  /** By this node's record and the spec; null: the DRVM is new, as far as is known here. */
  get committed(): StorageVersion | null {
    const own = this.#committed;
    const reported = this.host.spec().storage?.version ?? null;
    return own === null || (reported !== null && compareVersions(reported, own) > 0) ? reported : own;
  }

  /** One that has not been used yet. */
  get reset(): StorageReset | undefined {
    const reset = this.host.spec().storage?.reset;
    return reset && reset.lineage > (this.committed?.[0] ?? 0) ? reset : undefined;
  }

  serve(rpc: RpcPeer): void {
    handle(rpc, 'storage.committed', ({ version }) => {
      this.#learn(version);
      return this.committed;
    });
    if (this.host.primary() !== null) void this.#publishTo(rpc);
  }

  /** This container has opened the files as their primary, and has no replicas yet. */
  opened(files: HostFileStore): void {
    const { drvmId } = this.host.spec();
    const { reset } = this;
    if (files.stamp === null || (reset !== undefined && reset.lineage > files.stamp.version[0]))
      files.setStamp({ drvmId, version: [reset?.lineage ?? 0, 0, 1] });
    // Only a new lineage is committed at once: a stamp that the replicas missed in a crash must not outdate them.
    const [lineage] = files.stamp!.version;
    const isNew = compareVersions([lineage, 0, 1], this.#committed ?? UNVERSIONED) > 0;
    if (isNew && files.sync(NO_FILE) === OK) this.#learn([lineage, 0, 1]);
    this.#checkpointed = files.changeCount;
    this.#inProgress = 0;
    this.#fence = null;
    this.fenceNextChange();
    files.syncBarrier = () => this.fence();
    for (const peer of peersOf(this.host.spec())) void this.#publishTo(this.host.control(peer));
  }

  /** Some node may have a current copy that gets no more changes. */
  fenceNextChange(): void {
    this.#isFenceDue = this.host.spec().replication !== undefined;
  }

  /** What the acknowledgement of a change must wait for, if anything. */
  fence(): Promise<void> | null {
    if (!this.#isFenceDue || !this.#hasChanged) return this.#fence;
    this.#isFenceDue = false;
    // Not within the call that VFS is serving.
    const fence = Promise.resolve()
      .then(() => this.checkpoint())
      .then(() => {
        if (this.#fence === fence) this.#fence = null;
      });
    this.#fence = fence;
    return fence;
  }

  /** Commits the next generation. */
  async checkpoint(replicate = this.replicate): Promise<void> {
    const { host } = this;
    while (host.isPacking()) await sleep(POLL_MS);
    const files = host.primary()?.files;
    if (files === undefined) return;
    const [lineage, epoch, generation] = files.stamp!.version;
    const version: StorageVersion = [lineage, Math.max(epoch, host.record.place.epoch), generation + 1];
    const stamp = { drvmId: host.spec().drvmId, version };
    try {
      host.willStamp?.(version);
    } catch (error) {
      // The next tick tries again.
      console.error(`the files keep their version: ${(error as Error).message}`);
      return;
    }
    this.#checkpointed = files.changeCount;
    files.setStamp(stamp);
    this.#inProgress++;
    const [status, isReplicated] = await Promise.all([files.syncJournal(), replicate(stamp)]);
    // If the servers have restarted, those who wait for this fence need it on the reopened files.
    if (host.primary()?.files !== files) return this.checkpoint(replicate);
    this.#inProgress--;
    if (status !== OK || !isReplicated) {
      // To be tried again.
      this.#checkpointed = -1;
      return;
    }
    this.#learn(version);
    await this.#publish();
  }

  /** Waits for a majority of the containers, so that one that has stalled holds up no write. */
  async #publish(): Promise<void> {
    const peers = peersOf(this.host.spec());
    const majority = Promise.withResolvers<void>();
    let missing = Math.ceil(peers.length / 2);
    const reported = peers.map(async (peer) => {
      if ((await this.#publishTo(this.host.control(peer))) && --missing === 0) majority.resolve();
    });
    await Promise.race([majority.promise, Promise.all(reported)]);
  }

  /** A primary whose copy turns out to be outdated or gone must not go on. */
  check(): void {
    if (this.host.replica()?.files.isGone) this.host.restart('the replica on this node has been removed');
    const files = this.host.primary()?.files;
    if (!files?.stamp) return;
    if (compareVersions(files.stamp.version, this.committed ?? UNVERSIONED) < 0)
      this.host.restart('the files on this node are older than what the DRVM has committed');
    else if (files.isGone) this.host.restart('the files on this node have been removed');
  }

  /** When no process writes any more, and the links are still up. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    if (this.host.primary() === null) return;
    if (this.#hasChanged || this.#inProgress > 0) await within(CLOSE_WITHIN_MS, this.checkpoint());
    if (this.#committed !== null)
      emitEvent(this.host, {
        kind: 'storage.closed',
        text: 'the files are closed',
        storageVersion: this.#committed,
      });
  }

  get #hasChanged(): boolean {
    return (this.host.primary()?.files.changeCount ?? this.#checkpointed) !== this.#checkpointed;
  }

  #tick(): void {
    this.check();
    if (this.#hasChanged && this.#inProgress === 0) void (this.fence() ?? this.checkpoint());
  }

  async #publishTo(rpc: RpcPeer | undefined): Promise<boolean> {
    const response = await ask(rpc, 'storage.committed', { version: this.committed ?? UNVERSIONED });
    const known = StorageVersion.safeParse(response?.result);
    if (known.success) this.#learn(known.data);
    return known.success;
  }

  #learn(version: StorageVersion): void {
    if (this.#committed !== null && compareVersions(version, this.#committed) <= 0) return;
    this.#committed = version;
    try {
      writeDurably(this.#path, JSON.stringify(version));
    } catch (error) {
      // A full disk must not stop the DRVM: the other nodes and the API keep the version too.
      console.error(`${this.#path} cannot be written: ${(error as Error).message}`);
    }
    this.check();
  }
}
