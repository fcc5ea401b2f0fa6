/** Serves the CheckpointServices that check and save a task: for a move, a suspension or a periodic checkpoint. */

import { join } from 'node:path';
import {
  type CheckpointFile,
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
import { peerAddresses } from '../../../host/network/external-peers.js';
import { runOnPool, unlessHung } from '../../../host/pool/pool-command.js';
import { hasIdentityLibrary } from '../identity-library.js';
import { prepareTransfersForStop, requireNoFragileTransfer } from './blocked-transfers.js';
import type { CheckpointFolder } from './checkpoint-folder.js';
import type { CheckpointHost } from './checkpoint-host.js';
import { CheckpointKey } from './checkpoint-key.js';
import { copierOf, failed, type Options } from './checkpoint-requests.js';
import { requireDelivered, settleConnections } from './closing-connections.js';
import { requireSavableRegisters } from './cpu-profile.js';
import { dirtyBytesOf } from './dirty-memory.js';
import { runInHome } from './home-commands.js';
import { HomeProgramCopies } from './home-programs.js';
import { HostFileCopies } from './host-files.js';
import { pinnedError, tcpTableOf } from './obstacles.js';
import { holdsSharedLock, openFilesOf } from './open-files.js';
import { privateLocksOf } from './private-locks.js';
import { type Purpose, SavedFiles } from './saved-files.js';
import { SavedProcesses } from './saved-processes.js';
import { socketPaths } from './shared-files.js';
import { requireSavableFiles, SourceFiles } from './source-files.js';
import { packState } from './state-archive.js';
import { NEEDS_IDENTITY, stateBytesOf, taskProfile } from './task-profile.js';

/** The optional copies of a suspension leave this to tasks whose checkpoints turn out larger than expected. */
const SUSPENSION_SPARE_BYTES = 256 * 1_048_576;
const ROOM_CHECK_MS = 250;
const SYNC_TIMEOUT_MS = 120_000;
/** $1: a folder; $2: the pattern of its files in a task; then pids. Syncing a file system does not reach a FUSE server, but syncing a file does. */
const SYNC_FOLDER = `folder=$1 pattern=$2; shift 2
for pid; do find /proc/$pid/fd -lname "$pattern" -xtype f -exec sync {} + 2>/dev/null; done
sync -f "$folder"`;

export class SaveRequests {
  constructor(
    private readonly host: CheckpointHost,
    private readonly queue: KeyedQueue,
    private readonly key: CheckpointKey,
  ) {}

  /** CRIU can still refuse a task that passes, and the target is not asked. */
  async check({ pid }: TaskIdentity): Promise<MoveCheck & { holdsLocks?: boolean; tcpPeers?: string[] }> {
    const pids = this.host.processesOf(pid);
    if (pids.length === 0) throw new DrvsError('StateConflict', 'it has ended');
    try {
      await this.host.requireMovable(pid);
      await this.host.runtime();
      await requireSavableRegisters(await this.key.nodeProfile(), pids);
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
    return this.queue.run(id, async () => {
      await this.host.requireMovable(pid);
      const runtime = await this.host.runtime();
      const node = await this.key.nodeProfile();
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
    return this.queue.run(id, async () => {
      const [folder, runtime] = [
        this.host.store.existing(id),
        await this.host.runtimeFor(this.host.homeOf(task.pid)),
      ];
      const parent = this.#sentParent(parentId);
      await prepareTransfersForStop(this.host.processesOf(task.pid));
      this.host.hideFreezer(task.pid);
      await this.#withinRoom(id, folder, () =>
        folder.preDump(runtime, this.host.containerOf(task.pid), parent),
      );
      return { files: await packState(folder.images, await this.key.read(), task) };
    });
  }

  dump(
    id: string,
    task: TaskIdentity,
    { keepsRunning, keepsLocks, parent: parentId, wantedFiles }: Options<'checkpoint.dump'>,
  ): Promise<{ files: CheckpointFile[]; holdsLocks: boolean; hasHostFiles: boolean }> {
    return this.queue.run(id, async () => {
      const folder = this.host.store.existing(id);
      const home = this.host.homeOf(task.pid);
      const [runtime, key] = [await this.host.runtimeFor(home), await this.key.read()];
      const files = new SourceFiles(home, folder);
      const purpose: Purpose = keepsRunning ? 'checkpoint' : keepsLocks ? 'suspension' : 'move';
      const parent = this.#sentParent(parentId);
      const siteFolders = this.host.siteFoldersOf(task.pid);
      let abandoned = new Set<string>();
      if (!folder.hasBegun('dump')) {
        await requireSavableFiles(this.host.processesOf(task.pid), purpose, siteFolders, home);
        if (!keepsRunning)
          abandoned = await settleConnections(this.host.processesOf(task.pid)[0]!, (ms) =>
            this.host.holdNewConnections(task, ms),
          );
        await prepareTransfersForStop(this.host.processesOf(task.pid));
        await this.host.prepareDump(task);
      }
      await this.#withinRoom(id, folder, () =>
        folder.dump(runtime, this.host.containerOf(task.pid), keepsRunning, parent),
      );
      if (!keepsRunning) await requireDelivered(this.host.processesOf(task.pid)[0]!, abandoned);
      await new SavedProcesses(folder).record(purpose);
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
    return this.queue.run(id, () => {
      const folder = this.host.store.existing(id);
      this.host.clearCpuQuota(folder.containerIn('dump'));
      return folder.release('dump').catch(failed('save'));
    });
  }

  /** Out of turn, as the request that has the turn may hang. */
  async abortDump(id: string): Promise<void> {
    await this.host.store.folder(id).stop('dump');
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
      if (code !== 0) throw new DrvsError('StateConflict', msg`${path} cannot be synced: ${error}`);
    }
  }
}
