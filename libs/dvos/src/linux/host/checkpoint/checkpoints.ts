/** Serves a supervisor's CheckpointServices. The requests about one checkpoint run one after another. */

import { join } from 'node:path';
import {
  type CheckpointFile,
  type CheckpointProgress,
  type CheckpointServices,
  DrvsError,
  homeOf,
  type MoveCheck,
  msg,
  STREAMED_FROM_BYTES,
  STREAMED_TO_POOL_FROM_BYTES,
  type TaskIdentity,
  type TaskProfile,
  writablePathsOf,
} from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { z } from 'zod';
import { peerAddresses } from '../../../host/network/external-peers.js';
import { runOnPool, unlessHung } from '../../../host/pool/pool-command.js';
import { hasIdentityLibrary } from '../identity-library.js';
import type { Task } from '../task.js';
import { requireNoFragileTransfer } from './blocked-transfers.js';
import {
  type Bundle,
  type CheckpointFolder,
  type RestorePlan,
  type Runtime,
  STEPS,
  type Step,
  StepFailed,
} from './checkpoint-folder.js';
import type { CheckpointHost } from './checkpoint-host.js';
import { mib } from './checkpoint-store.js';
import { requireSavableRegisters } from './cpu-profile.js';
import { dirtyBytesOf } from './dirty-memory.js';
import { runInHome } from './home-commands.js';
import { HomeProgramCopies } from './home-programs.js';
import { bytesOf, HostFileCopies, MAX_COPIED_BYTES } from './host-files.js';
import { identityObstacle } from './identity-risks.js';
import { explainRefusal, pinnedError, tcpTableOf } from './obstacles.js';
import { holdsSharedLock, openFilesOf } from './open-files.js';
import { privateLocksOf } from './private-locks.js';
import { RestoredFiles } from './restored-files.js';
import type { Purpose } from './saved-files.js';
import { SavedFiles } from './saved-files.js';
import { SavedProcesses } from './saved-processes.js';
import { socketPaths } from './shared-files.js';
import { requireSavableFiles, SourceFiles } from './source-files.js';
import { packState, unpackState } from './state-archive.js';
import {
  NEEDS_IDENTITY,
  type NodeProfile,
  nodeProfile,
  requireCompatible,
  stateBytesOf,
  taskProfile,
} from './task-profile.js';

/** CRIU restores a task inside its cgroup. */
const RESTORE_OVERHEAD_BYTES = 16 * 1_048_576;
/** A task that resumes late is tried again, so it need not wait for the locks that others have taken meanwhile. */
const LATE_LOCK_WAIT_MS = 5_000;
/** Of a file that a task brings along: packed, unpacked, and with its new owner. */
const COPIES_AT_TARGET = 3;
/** The optional copies of a suspension leave this to tasks whose checkpoints turn out larger than expected. */
const SUSPENSION_SPARE_BYTES = 256 * 1_048_576;
/** Small tasks that resume together are copied into memory up to this total. The others are read from the pool. */
const MAX_LOADED_BYTES = 256 * 1_048_576;
const ROOM_CHECK_MS = 250;
const SYNC_TIMEOUT_MS = 120_000;
/** Prints the DRVM's key. Of two nodes that create it at once, one's link fails. */
const READ_KEY = `cd "$1" || exit 1
[ -e checkpoint.key ] || {
  draft=$(mktemp checkpoint.XXXXXX) && od -An -N32 -tx1 /dev/urandom | tr -d ' \\n' > "$draft" && sync "$draft" &&
    ln "$draft" checkpoint.key 2>/dev/null
  rm -f "$draft"
}
cat checkpoint.key`;
/** $1: a folder; $2: the pattern of its files in a task; then pids. Syncing a file system does not reach a FUSE server, but syncing a file does. */
const SYNC_FOLDER = `folder=$1 pattern=$2; shift 2
for pid; do find /proc/$pid/fd -lname "$pattern" -xtype f -exec sync {} + 2>/dev/null; done
sync -f "$folder"`;

type Options<S extends keyof typeof CheckpointServices> = Omit<
  z.output<(typeof CheckpointServices)[S]['params']>,
  'id' | 'task'
>;

type RestoreOptions = Pick<Options<'checkpoint.restore'>, 'defersLocks' | 'isLate' | 'unchangedSinceMs'> & {
  isReverting?: boolean;
};

export class Checkpoints {
  readonly #queue = new KeyedQueue();
  /** By checkpoint, the task that is being restored from it. */
  readonly #restoring = new Map<string, number>();
  /** By checkpoint, the memory that its task will need here. */
  readonly #arriving = new Map<string, number>();
  #key: string | undefined;

  constructor(private readonly host: CheckpointHost) {}

  /** CRIU can still refuse a task that passes, and the target is not asked. */
  async check({ pid }: TaskIdentity): Promise<MoveCheck & { holdsLocks?: boolean; tcpPeers?: string[] }> {
    const pids = this.host.processesOf(pid);
    if (pids.length === 0) throw new DrvsError('StateConflict', 'it has ended');
    try {
      await this.host.requireMovable(pid);
      await this.host.runtime();
      await requireSavableRegisters(await this.#nodeProfile(), pids);
      const files = await requireSavableFiles(
        pids,
        'move',
        this.host.siteFoldersOf(pid),
        this.host.homeOf(pid),
      );
      await requireNoFragileTransfer(pids);
      const tcpPeers = peerAddresses(await tcpTableOf(pids[0]!));
      return { obstacle: null, holdsLocks: holdsSharedLock(files), tcpPeers };
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      return { obstacle: error.texts.message };
    }
  }

  prepare(
    id: string,
    { pid }: TaskIdentity,
    { mayStream = false, plansStore, expectedBytes }: Options<'checkpoint.prepare'> = {},
  ): Promise<{ folder: string; profile: TaskProfile; copier: string }> {
    return this.#queue.run(id, async () => {
      await this.host.requireMovable(pid);
      const runtime = await this.host.runtime();
      const node = await this.#nodeProfile();
      const pids = this.host.processesOf(pid);
      if (pids.length === 0) throw new DrvsError('StateConflict', 'it has ended');
      const profile = await taskProfile(
        node,
        pids,
        this.host.memoryOf(pid),
        this.host.identityOf(pid).container,
      );
      await this.host.removeUnusedContainers(pid);
      profile.containers = this.host.containersOf(pid).map(({ kind, digest }) => ({ kind, digest }));
      profile.folders = this.host.siteFoldersOf(pid);
      profile.canCopyFiles = mayStream;
      if (!mayStream && hasIdentityLibrary(pids))
        profile.cpuFeatures = [...profile.cpuFeatures, NEEDS_IDENTITY];
      profile.holdsLocks = holdsSharedLock(await openFilesOf(pids));
      const { store } = this.host;
      const bytes = plansStore ? await stateBytesOf(pids) : (expectedBytes ?? profile.bytes);
      // A later round may stream only in a move that streams, and nothing would read its pages here.
      const isLaterRound = expectedBytes !== undefined;
      profile.isStreamed =
        mayStream &&
        (isLaterRound || profile.memoryBytes >= STREAMED_FROM_BYTES || bytes > store.roomFor(id));
      const streamedBytes = profile.isStreamed
        ? profile.largeProcessBytes.reduce((sum, each) => sum + each, 0)
        : 0;
      const folder = store.create(id, Math.max(0, bytes - streamedBytes));
      this.host.boost.begin(id);
      if (profile.isStreamed) folder.markStreamed(this.host.uid);
      return { folder: folder.images, profile, copier: copierOf(runtime) };
    });
  }

  async privateLocks({ pid }: TaskIdentity): Promise<{ inodes: string[] | null }> {
    return { inodes: await privateLocksOf(this.host.homeOf(pid), this.host.processesOf(pid)) };
  }

  /** A task that keeps running is streamed only for lack of room, since it then pauses for as long as the pool takes. */
  planStore(id: string, { bytes, keepsRunning }: Options<'checkpoint.planStore'>): { isStreamed: boolean } {
    const { store, uid } = this.host;
    const folder = store.existing(id);
    const isLarge = !keepsRunning && bytes >= STREAMED_TO_POOL_FROM_BYTES;
    // The spare room is for the trial, and for the state of the tasks that are saved with this one.
    if (isLarge || !store.claim(id, bytes, SUSPENSION_SPARE_BYTES)) folder.markStreamed(uid);
    return { isStreamed: folder.isStreamed };
  }

  useStoredPages(id: string, { stored, files }: Options<'checkpoint.useStoredPages'>): Promise<void> {
    const { store, poolFolder, uid } = this.host;
    return this.#queue.run(id, () =>
      store.useStoredPages(id, { poolFolder, path: join('state/checkpoints', stored), uid }, files),
    );
  }

  async measureDirty({ pid }: TaskIdentity): Promise<{ bytes: number }> {
    return { bytes: await dirtyBytesOf(this.host.processesOf(pid)) };
  }

  /** The previous round of a pre-copy, which the target has received. */
  #sentParent(id?: string): CheckpointFolder | undefined {
    const parent = id === undefined ? undefined : this.host.store.existing(id);
    parent?.freeSentPages();
    return parent;
  }

  preDump(id: string, task: TaskIdentity, parentId?: string): Promise<{ files: CheckpointFile[] }> {
    return this.#queue.run(id, async () => {
      const [folder, runtime] = [
        this.host.store.existing(id),
        await this.host.runtimeFor(this.host.homeOf(task.pid)),
      ];
      const parent = this.#sentParent(parentId);
      await requireNoFragileTransfer(this.host.processesOf(task.pid));
      this.host.hideFreezer(task.pid);
      await this.#withinRoom(id, folder, () =>
        folder.preDump(runtime, this.host.containerOf(task.pid), parent),
      );
      return { files: await packState(folder.images, await this.#readKey(), task) };
    });
  }

  dump(
    id: string,
    task: TaskIdentity,
    { keepsRunning, keepsLocks, parent: parentId, wantedFiles }: Options<'checkpoint.dump'>,
  ): Promise<{ files: CheckpointFile[]; holdsLocks: boolean; hasHostFiles: boolean }> {
    return this.#queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      const home = this.host.homeOf(task.pid);
      const [runtime, key] = [await this.host.runtimeFor(home), await this.#readKey()];
      const files = new SourceFiles(home, folder);
      const purpose: Purpose = keepsRunning ? 'checkpoint' : keepsLocks ? 'suspension' : 'move';
      const parent = this.#sentParent(parentId);
      const siteFolders = this.host.siteFoldersOf(task.pid);
      if (!folder.hasBegun('dump')) {
        await requireSavableFiles(this.host.processesOf(task.pid), purpose, siteFolders, home);
        await requireNoFragileTransfer(this.host.processesOf(task.pid));
        await this.host.prepareDump(task);
      }
      await this.#withinRoom(id, folder, () =>
        folder.dump(runtime, this.host.containerOf(task.pid), keepsRunning, parent),
      );
      await new SavedProcesses(folder).record();
      const { holdsLocks } = await files.record(
        this.host.processesOf(task.pid),
        purpose,
        siteFolders,
        this.host.containersOf(task.pid),
      );
      const hasHostFiles = await this.#saveHostFiles(id, task.pid, purpose, wantedFiles);
      if (purpose === 'suspension')
        await new HomeProgramCopies(new SavedFiles(home, folder)).save(
          await openFilesOf(this.host.processesOf(task.pid)),
          (bytes) => this.host.store.claim(id, bytes, SUSPENSION_SPARE_BYTES),
        );
      await this.#saveScratch(task.pid, folder, purpose);
      if (purpose === 'suspension') await this.host.tryRestore(folder, task.pid, runtime);
      if (keepsRunning) {
        await folder.release('dump').catch(failed('save'));
        await this.host.connect(task);
        await this.#syncFiles(task.pid);
      }
      return { files: await packState(folder.images, key, task), holdsLocks, hasHostFiles };
    });
  }

  retire(id: string): Promise<void> {
    return this.#queue.run(id, () => this.host.store.existing(id).release('dump').catch(failed('save')));
  }

  /** Out of turn, as the request that has the turn may hang. */
  async abortDump(id: string): Promise<void> {
    await this.host.store.folder(id).stop('dump');
  }

  /** Out of turn. Restoring a task and ending it write no file, but change its memory. */
  progress(id: string): CheckpointProgress {
    const folder = this.host.store.existing(id);
    const isWorking = (step: Step): boolean =>
      !folder.isHeld(step) || (step === 'restore' && folder.awaitsLocks);
    const step = STEPS.find((each) => folder.containerIn(each) && isWorking(each)) ?? null;
    const isMemoryWork = step === 'restore' || (step === 'dump' && folder.isReleased(step));
    const memoryBytes = isMemoryWork ? this.host.memoryIn(folder.containerIn(step) ?? '') : 0;
    const mark = `${folder.writtenAtMs} ${folder.bytes} ${memoryBytes} ${this.host.trials.progress} ${this.host.scratch.progress}`;
    return { step: folder.trial.exists ? 'restore' : step, mark };
  }

  revert(id: string, task: TaskIdentity): Promise<{ isRestored: boolean }> {
    return this.#queue.run(id, async () => {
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
    return this.#queue.run(id, async () => {
      const runtime = await this.host.runtime();
      const wanted = await requireCompatible(profile, await this.#nodeProfile());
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
    return this.#queue.run(id, async () => ({ bytes: await this.host.store.allocate(id, file) }));
  }

  restore(
    id: string,
    task: TaskIdentity,
    { stateBytes, parent, ancestors = [], ...options }: Options<'checkpoint.restore'>,
  ): Promise<{ awaitsLocks: boolean; warning?: string }> {
    return this.#queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      if (!folder.hasBegun('restore'))
        await unpackState(folder.images, await this.#readKey(), task, stateBytes);
      if (parent && !folder.hasParent) await this.#nestParents(folder, task, [...ancestors, parent]);
      const warning = await this.#restore(id, folder, task, options);
      this.#arriving.delete(id);
      return { awaitsLocks: folder.awaitsLocks, warning };
    });
  }

  lock(id: string, task: TaskIdentity): Promise<void> {
    return this.#queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      this.#restoring.set(id, task.pid);
      await folder.takeLocks().catch(failed('restore'));
      await new SavedProcesses(folder).compare();
    });
  }

  release(id: string, task: TaskIdentity): Promise<void> {
    return this.#queue.run(id, () => this.#release(id, this.host.store.existing(id), task));
  }

  /** A restore that waits for a file lock would not notice the abort, so it is killed out of turn. */
  async discard(id: string): Promise<void> {
    const folder = this.host.store.folder(id);
    const abort = async (): Promise<void> => {
      const pid = this.#restoring.get(id);
      folder.abort('dump');
      folder.abort('restore');
      if (pid !== undefined && !folder.isReleased('restore')) await this.host.remove(pid);
      for (const step of STEPS) await folder.stop(step);
    };
    await abort();
    await this.#queue.run(id, async () => {
      this.host.boost.end(id);
      await abort();
      await this.host.trials.remove(folder);
      await new SourceFiles(this.host, folder).settle().catch(this.host.warn('socket files not settled'));
      await new RestoredFiles(this.host, folder)
        .removeLeftovers()
        .catch(this.host.warn('files of a restore not removed'));
      await this.host.store.remove(id);
      this.#restoring.delete(id);
      this.#arriving.delete(id);
    });
  }

  isWorkingOn(task: Task): boolean {
    const { store } = this.host;
    return store.ids.some((id) => STEPS.some((step) => store.folder(id).containerIn(step) === task.id));
  }

  /** For a task that is being removed, as CRIU may never notice. The task dies first, or it would run on. */
  killSteps(task: Task): void {
    for (const folder of this.host.store.ids.map((id) => this.host.store.folder(id))) {
      for (const step of STEPS.filter((each) => folder.containerIn(each) === task.id)) {
        task.group.kill();
        folder.kill(step);
      }
    }
  }

  /** When the slice closes, and has sent its tasks SIGKILL. */
  async removeAll(): Promise<void> {
    const folders = this.host.store.ids.map((id) => this.host.store.folder(id));
    for (const folder of folders) for (const step of STEPS) folder.kill(step);
    for (const { trial } of folders) if (trial.exists) await this.host.trials.kill(trial);
    await this.host.store.removeAll();
    await this.#queue.settled();
    await this.host.store.removeAll();
    this.host.boost.forgetAll();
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
      await unpackState(images, await this.#readKey(), task, stateBytes);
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
      `it needs ${mib(bytes)} of memory, and the target slice has ${mib(Math.max(0, free))} free`,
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

  /** A suspension saves all that fit, as any node may be upgraded before the task resumes. */
  async #saveHostFiles(
    id: string,
    pid: number,
    purpose: Purpose,
    wanted: readonly string[] = [],
  ): Promise<boolean> {
    const { image, store } = this.host;
    if (image !== null || this.host.identityOf(pid).container) return false;
    const copies = new HostFileCopies(store.existing(id));
    if (purpose === 'suspension')
      return copies.save((bytes) => store.claim(id, bytes, SUSPENSION_SPARE_BYTES));
    if (wanted.length === 0) return false;
    if (await copies.save((bytes) => store.claim(id, bytes), wanted)) return true;
    throw new DrvsError(
      'InsufficientResources',
      "the host's /dev/shm has no room for the libraries that the target lacks",
    );
  }

  async #saveScratch(pid: number, folder: CheckpointFolder, purpose: Purpose): Promise<void> {
    const identity = this.host.identityOf(pid);
    if (!identity.reservation?.scratchMiB) return;
    // The trial restore would replace the socket's file.
    const [socket] =
      purpose === 'suspension' ? socketPaths(new SavedFiles(this.host, folder).table, ['/tmp']) : [];
    if (socket)
      throw pinnedError(
        msg`it has the socket ${socket} on its scratch disk; it can move, but cannot be suspended`,
      );
    await this.host.scratch.saveCopy(identity, purpose === 'suspension');
  }

  async #discardScratch({ pid, reservation }: TaskIdentity): Promise<void> {
    if (reservation?.scratchMiB)
      await this.host.scratch.discardCopy(pid).catch(this.host.warn('scratch copy not removed'));
  }

  async #withinRoom(id: string, folder: CheckpointFolder, dump: () => Promise<void>): Promise<void> {
    let refusal: unknown;
    const timer = setInterval(() => {
      try {
        this.host.store.requireRoom(id, 0);
      } catch (error) {
        refusal ??= error;
        folder.removePartialDump();
      }
    }, ROOM_CHECK_MS);
    try {
      await dump();
    } catch (error) {
      failed('save')(refusal ?? error);
    } finally {
      clearInterval(timer);
    }
  }

  /** What the task wrote before its checkpoint must survive this node. */
  async #syncFiles(pid: number): Promise<void> {
    const { poolFolder } = this.host;
    const pids = this.host.processesOf(pid).map(String);
    const home = this.host.homeOf(pid);
    if (home.site) await runInHome(home, 'sync -f "$@"', [homeOf(home.site)]);
    for (const path of ['/home', ...writablePathsOf(this.host.siteFoldersOf(pid))]) {
      const folder = path === '/home' ? join(poolFolder, 'home') : path;
      const syncing = runOnPool(SYNC_FOLDER, folder, `${path.replace(/[\\*?[]/g, '\\$&')}/*`, ...pids);
      const { code, error } = await unlessHung(folder, syncing, SYNC_TIMEOUT_MS);
      if (code !== 0) throw new DrvsError('StateConflict', `${path} cannot be synced: ${error}`);
    }
  }

  async #nodeProfile(): Promise<NodeProfile> {
    this.#key = undefined;
    return nodeProfile(await this.#readKey(), this.host.image);
  }

  async #readKey(): Promise<string> {
    if (this.#key !== undefined) return this.#key;
    const { poolFolder } = this.host;
    const { output, error } = await unlessHung(poolFolder, runOnPool(READ_KEY, poolFolder));
    if (!/^[0-9a-f]{64}$/.test(output)) {
      throw new DrvsError(
        'StateConflict',
        `${poolFolder}/checkpoint.key is not usable: ${error || 'it is damaged'}`,
        {
          hint: 'Check the storage pool. If the file is removed, a new key is made and older checkpoints become invalid.',
        },
      );
    }
    this.#key = output;
    return output;
  }
}

const copierOf = ({ environment }: Runtime): string => join(environment.CRIU_LIBS_DIR, 'drvs-copy-pages');

const failed =
  (action: 'save' | 'restore') =>
  (error: unknown): never => {
    if (!(error instanceof StepFailed)) throw error;
    if (action === 'save' && error.isRefusal)
      throw pinnedError(explainRefusal(error.message), { isRefusedByCriu: true });
    const reason =
      action === 'save'
        ? msg`CRIU cannot save it: ${error.message}`
        : msg`CRIU cannot restore it: ${error.message}`;
    throw error.isRefusal
      ? pinnedError(reason, { stage: 'restore', isRefusedByCriu: true })
      : new DrvsError('MigrationFailed', reason);
  };
