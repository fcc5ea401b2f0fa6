/** Serves the CheckpointServices that restore a task: at the target of a move, from the pool, or at a source that takes it back. */

import {
  type CheckpointFile,
  DrvsError,
  msg,
  STREAMED_TO_POOL_FROM_BYTES,
  type TaskIdentity,
  type TaskProfile,
} from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { Bundle, CheckpointFolder, RestorePlan } from './checkpoint-folder.js';
import type { CheckpointHost } from './checkpoint-host.js';
import { CheckpointKey } from './checkpoint-key.js';
import { copierOf, failed, type Options } from './checkpoint-requests.js';
import { mib } from './checkpoint-store.js';
import { bytesOf, MAX_COPIED_BYTES } from './host-files.js';
import { identityObstacle } from './identity-risks.js';
import { pinnedError } from './obstacles.js';
import { RestoredFiles } from './restored-files.js';
import { SavedProcesses } from './saved-processes.js';
import { SourceFiles } from './source-files.js';
import { unpackState } from './state-archive.js';
import { requireCompatible } from './task-profile.js';

/** CRIU restores a task inside its cgroup. */
const RESTORE_OVERHEAD_BYTES = 16 * 1_048_576;
/** A task that resumes late is tried again, so it need not wait for the locks that others have taken meanwhile. */
const LATE_LOCK_WAIT_MS = 5_000;
/** Of a file that a task brings along: packed, unpacked, and with its new owner. */
const COPIES_AT_TARGET = 3;
/** Small tasks that resume together are copied into memory up to this total. The others are read from the pool. */
const MAX_LOADED_BYTES = 256 * 1_048_576;

type RestoreOptions = Pick<Options<'checkpoint.restore'>, 'defersLocks' | 'isLate' | 'unchangedSinceMs'> & {
  isReverting?: boolean;
};

export class RestoreRequests {
  /** By checkpoint, the task that is being restored from it. */
  readonly #restoring = new Map<string, number>();
  /** By checkpoint, the memory that its task will need here. */
  readonly #arriving = new Map<string, number>();

  constructor(
    private readonly host: CheckpointHost,
    private readonly queue: KeyedQueue,
    private readonly key: CheckpointKey,
  ) {}

  revert(id: string, task: TaskIdentity): Promise<{ isRestored: boolean }> {
    return this.queue.run(id, async () => {
      const folder = this.host.store.folder(id);
      await new SourceFiles(this.host, folder).settle().catch(this.host.warn('socket files not settled'));
      await folder.stop('dump');
      if (!folder.hasBegun('restore') && this.host.processesOf(task.pid).length > 0) {
        await this.host.connect(task);
        await this.#discardScratch(task);
        return { isRestored: false };
      }
      if (!folder.isComplete) throw new DrvsError('MigrationFailed', 'it ended while it was being saved');
      if (folder.isStreamed && !folder.storedPages)
        throw new DrvsError('MigrationFailed', 'its memory had left the node when the move failed');
      folder.takeParent();
      await this.#restore(id, folder, task, { isReverting: true });
      await this.#release(id, folder, task);
      return { isRestored: true };
    });
  }

  reserve(
    id: string,
    profile: TaskProfile,
    stateBytes?: number,
  ): Promise<{ folder: string; copier?: string; wantedFiles: string[]; keepsIdentity: true }> {
    return this.queue.run(id, async () => {
      const runtime = await this.host.runtime();
      const wanted = await requireCompatible(profile, await this.key.nodeProfile());
      const memoryBytes = profile.memoryBytes + bytesOf(wanted);
      await this.host.requireSiteFolders(profile.folders ?? []);
      await this.host.unpack(profile);
      // A stored task may have filled a slice of this size, and in an empty slice a restore that runs out of memory harms no other.
      const isAlone = stateBytes !== undefined && !this.host.hasTasks && this.#arriving.size === 0;
      this.#requireMemory(id, memoryBytes + (isAlone ? 0 : RESTORE_OVERHEAD_BYTES));
      const readsPool = stateBytes !== undefined && !this.#mayCopyFromPool(id, profile.bytes);
      // The state is there both packed and unpacked.
      const bytes = readsPool ? 2 * stateBytes : profile.bytes;
      const folder = this.host.store.create(id, bytes + COPIES_AT_TARGET * bytesOf(wanted));
      if (profile.isStreamed) folder.markStreamed(this.host.uid);
      this.#arriving.set(id, memoryBytes);
      this.host.boost.begin(id);
      await this.host.store.allocateSpares(id, profile.largeProcessBytes);
      return {
        folder: folder.images,
        copier: readsPool ? copierOf(runtime) : undefined,
        wantedFiles: wanted.map(({ path }) => path),
        keepsIdentity: true,
      };
    });
  }

  /** Out of turn, so that the pages can arrive meanwhile. */
  async prepareBundle(id: string, task: TaskIdentity): Promise<void> {
    if (this.host.store.existing(id).hasBegun('restore')) return;
    this.#restoring.set(id, task.pid);
    await this.host.prepareAhead(task);
  }

  allocate(id: string, file: CheckpointFile): Promise<{ bytes: number }> {
    return this.queue.run(id, async () => ({ bytes: await this.host.store.allocate(id, file) }));
  }

  restore(
    id: string,
    task: TaskIdentity,
    { stateBytes, parent, ancestors = [], ...options }: Options<'checkpoint.restore'>,
  ): Promise<{ awaitsLocks: boolean; warning?: string }> {
    return this.queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      if (!folder.hasBegun('restore'))
        await unpackState(folder.images, await this.key.read(), task, stateBytes);
      if (parent && !folder.hasParent) await this.#nestParents(folder, task, [...ancestors, parent]);
      const warning = await this.#restore(id, folder, task, options);
      this.#arriving.delete(id);
      return { awaitsLocks: folder.awaitsLocks, warning };
    });
  }

  lock(id: string, task: TaskIdentity): Promise<void> {
    return this.queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      this.#restoring.set(id, task.pid);
      await folder.takeLocks().catch(failed('restore'));
      await new SavedProcesses(folder).compare();
    });
  }

  release(id: string, task: TaskIdentity): Promise<void> {
    return this.queue.run(id, () => this.#release(id, this.host.store.existing(id), task));
  }

  /** The task that is being restored from the checkpoint, until it is released. */
  pidOf(id: string): number | undefined {
    return this.#restoring.get(id);
  }

  forget(id: string): void {
    this.#restoring.delete(id);
    this.#arriving.delete(id);
  }

  forgetAll(): void {
    this.#restoring.clear();
    this.#arriving.clear();
  }

  /** Moves each pre-dump into the next checkpoint. A repeated request finds the first ones moved already. */
  async #nestParents(
    folder: CheckpointFolder,
    task: TaskIdentity,
    parents: readonly { id: string; stateBytes: number }[],
  ): Promise<void> {
    const chain = [...parents.map(({ id }) => this.host.store.folder(id)), folder];
    const first = Math.max(
      0,
      chain.findLastIndex(({ hasParent }) => hasParent),
    );
    for (const [nth, { id, stateBytes }] of parents.entries().drop(first)) {
      const { images } = this.host.store.existing(id);
      await unpackState(images, await this.key.read(), task, stateBytes);
      chain[nth + 1]!.takeParent(images);
    }
  }

  #mayCopyFromPool(id: string, bytes: number): boolean {
    const together = this.#arriving.values().reduce((sum, other) => sum + other, bytes);
    return (
      bytes < STREAMED_TO_POOL_FROM_BYTES &&
      together <= Math.min(MAX_LOADED_BYTES, this.host.store.roomFor(id))
    );
  }

  #requireMemory(id: string, bytes: number): void {
    this.#arriving.delete(id);
    const free = [...this.#arriving.values()].reduce(
      (left, other) => left - other,
      this.host.freeMemoryBytes,
    );
    if (bytes <= free) return;
    throw new DrvsError(
      'InsufficientResources',
      msg`it needs ${mib(bytes)} of memory, and the target slice has ${mib(Math.max(0, free))} free`,
      { hint: 'Choose another node, or enlarge the slice with `drvs drvm resize`.' },
    );
  }

  /** @returns a warning if the task is at risk, and has no other copy that could run in its place */
  async #restore(
    id: string,
    folder: CheckpointFolder,
    task: TaskIdentity,
    { isReverting = false, defersLocks = false, isLate = false, unchangedSinceMs }: RestoreOptions,
  ): Promise<string | undefined> {
    const [files, processes] = [new RestoredFiles(this.host, folder), new SavedProcesses(folder)];
    const { site } = files.saved.home;
    const runtime = await this.host.runtimeFor({ account: task.account, site });
    let bundle: Bundle = { bundle: '', pidFile: '' };
    let plan: RestorePlan | undefined;
    if (!folder.hasBegun('restore')) {
      if (files.saved.home.account?.uid !== task.account?.uid)
        throw new DrvsError('StorageDamaged', 'the checkpoint is damaged: it is of another account');
      await files.beforeRestore(unchangedSinceMs);
      plan = processes.planRestore();
      const replacedMiB = Math.ceil(
        Math.min(files.saved.deleted.replacedBytes, MAX_COPIED_BYTES) / 1_048_576,
      );
      const containers = files.saved.findings?.containers?.roots;
      bundle = await this.host.prepareRestore(
        task,
        { folders: files.saved.siteFolders, site, replacedMiB, ...(containers && { containers }) },
        isReverting,
      );
    }
    this.#restoring.set(id, task.pid);
    await this.host.boost
      .whileRestoring(() => folder.restore(runtime, this.host.containerOf(task.pid), bundle, plan))
      .catch(failed('restore'));
    if (folder.isReleased('restore')) return undefined;
    const hasLockedSource = defersLocks && files.saved.holdsLocks;
    if (!hasLockedSource)
      await folder.takeLocks(isLate ? LATE_LOCK_WAIT_MS : undefined).catch(failed('restore'));
    // A source that takes its task back has no better copy to offer.
    const isSource = folder.hasBegun('dump');
    const hasSource = files.saved.isOfMove && !isSource && (hasLockedSource || !files.saved.holdsLocks);
    await files.verify(this.host.processesOf(task.pid), { hasSource, isLate });
    if (isSource) return undefined;
    await processes.compare();
    const risk = await files.identityRisk();
    if (risk !== undefined && hasSource) throw pinnedError(identityObstacle(risk)!, { stage: 'comparison' });
    return risk?.toString().replace(/\p{Cc}/gu, ' ');
  }

  /** The link comes up first, so that nothing is lost of what the task sends once it runs. */
  async #release(id: string, folder: CheckpointFolder, task: TaskIdentity): Promise<void> {
    await folder.takeLocks().catch(failed('restore'));
    await this.host.pin(task.pid);
    await this.host
      .restoreCpuSettings(task.pid, folder)
      .catch(this.host.warn('CPU limits or affinity not restored'));
    await this.host.connect(task);
    await folder.release('restore').catch(failed('restore'));
    this.#restoring.delete(id);
    await this.#discardScratch(task);
  }

  async #discardScratch({ pid, reservation }: TaskIdentity): Promise<void> {
    if (reservation?.scratchMiB)
      await this.host.scratch.discardCopy(pid).catch(this.host.warn('scratch copy not removed'));
  }
}
