/**
 * What CRIU does not do for a task's files, so that the task finds them as it left them or does not run. The source records its
 * findings among the checkpoint's files. A checkpoint of release 0.2.0 has no such record, and is restored unchecked.
 */

import { dirname, join } from 'node:path';
import { msg, siteFolderPath, writablePathsOf } from '@drvs/contracts';
import { z } from 'zod';
import { hostMounts, isLocalFileSystem, mountOf } from '../../../host/mount-table.js';
import { unlessHung } from '../../../host/pool/pool-command.js';
import { execute } from '../../../host/programs.js';
import { hostsOfWritableFolders } from '../../../host/site-folders.js';
import { hostProgramFolder } from '../init-program.js';
import { TEX_FOLDER } from '../task-root.js';
import type { CheckpointFolder } from './checkpoint-folder.js';
import { CheckpointImages } from './checkpoint-images.js';
import { DeletedFiles } from './deleted-files.js';
import { differenceOf, distinctFiles, isSameFile, SavedFile, statusesOf } from './file-identity.js';
import { lostEventsOf, quietListings, replayEvents, unreadQueues } from './file-watches.js';
import { type Home, runInHome } from './home-commands.js';
import { mappedLockObstacle } from './mapped-locks.js';
import {
  connectionObstacle,
  directoryObstacle,
  hiddenLockObstacle,
  leaseObstacle,
  mayBeShared,
  pinnedError,
  sharedUseObstacle,
  sharingObstacles,
  siteFileObstacle,
  walkedFiles,
  walkObstacle,
  watchObstacle,
} from './obstacles.js';
import {
  holdsSharedLock,
  isInAny,
  isInHome,
  isPrivate,
  type OpenFile,
  openFilesOf,
  processesOfUser,
} from './open-files.js';
import { isRepairing } from './repairs.js';
import {
  HOME,
  reopenedNames,
  socketPaths,
  watchesOf,
  withoutFifoData,
  withoutSharedSizes,
  withoutSocketFiles,
} from './shared-files.js';
import { withTerminalNames } from './terminals.js';
import { withCorrectTimers } from './timerfds.js';

const RECORD = 'saved-files.json';
/** The kernel stamps files with a clock that lags by up to a tick. */
const CLOCK_TICK_MS = 10;
/** A remount first writes back what the node has cached. */
const REMOUNT_TIMEOUT_MS = 60_000;

/**
 * A restore binds a new socket file in place of the old one, which the source needs if the move is undone. So the old one is
 * renamed: with a second link instead, the next dump would take it for deleted. It waits at the top of `/home`, as the task
 * may watch its own folder. $0: a prefix.
 */
const SOCKET_FILES = {
  setAside: 'for path; do n=$((n + 1)); [ ! -S "$path" ] || mv -fT "$path" "$0$n" || exit; done',
  putBack: 'for path; do n=$((n + 1)); [ ! -S "$0$n" ] || mv -fT "$0$n" "$path" || exit; done',
  remove: 'rm -f "$0"*',
};

const Purpose = z.enum(['move', 'suspension', 'checkpoint']);
export type Purpose = z.infer<typeof Purpose>;

const Findings = z.object({
  purpose: Purpose,
  holdsLocks: z.boolean(),
  /** The inode of `/home` itself, as the source sees it. */
  homeInode: z.string(),
  /** Those that a restore opens by name. */
  files: z.array(SavedFile),
  /** Why it cannot go to a host with a cache of its own. */
  sharedMemory: z.string().optional(),
  /** Since when its inotify watches lack events. */
  unwatchedSinceMs: z.number(),
  /** Of the watched folders whose times the move itself changes. */
  listings: z.record(z.string(), z.string()).optional(),
  /** The folders above those that it has removed from its own file systems, and still uses. */
  privateFolders: z.array(z.string()).optional(),
  /** A file in `/home` at which it is walking a tree, and the source's device number of `/home`. */
  walked: z.object({ path: z.string(), device: z.string() }).optional(),
  /** The site's folders that it has mounted, and its open files in them. */
  site: z
    .object({
      folders: z.array(z.string()),
      files: z.array(SavedFile),
      hosts: z.record(z.string(), z.string()).optional(),
    })
    .optional(),
});
type Findings = z.infer<typeof Findings>;

export class SavedFiles {
  readonly #images: CheckpointImages;

  constructor(
    private readonly home: Home,
    private readonly folder: CheckpointFolder,
  ) {
    this.#images = new CheckpointImages(folder.images);
  }

  /** Spares the task a pause that would be in vain. @throws DrvsError with `details.pinned` */
  async check(pids: readonly number[], purpose: Purpose, siteFolders: string[]): Promise<OpenFile[]> {
    const paths = siteFolders.map(siteFolderPath);
    const files = await openFilesOf(pids, paths);
    const shared = files.filter((file) => file.isLocked || (file.isSharedMapping && file.isWritable));
    const obstacle =
      directoryObstacle(files) ??
      walkObstacle((await walkedFiles(files.filter(({ path }) => isPrivate(path))))[0]?.path) ??
      leaseObstacle(files) ??
      siteFileObstacle(files, [...paths, TEX_FOLDER]) ??
      sharedUseObstacle(shared.find(({ path }) => isInAny(writablePathsOf(siteFolders), `${path}/`))?.path) ??
      (purpose === 'checkpoint' ? undefined : await connectionObstacle(pids[0]!));
    if (obstacle !== undefined) throw pinnedError(obstacle);
    return files;
  }

  /** While the saved task is held. A repeated call gives the same result. @throws DrvsError with `details.pinned` */
  async record(
    pids: readonly number[],
    purpose: Purpose,
    siteFolders: string[],
  ): Promise<{ holdsLocks: boolean }> {
    const known = this.#findings;
    if (known !== undefined) return known;
    const files = await this.check(pids, purpose, siteFolders);
    const hidden = await mappedLockObstacle(pids, files, this.home.uid, writablePathsOf(siteFolders));
    if (hidden !== undefined) throw pinnedError(hidden);
    const findings = await this.#examine(pids, files, purpose);
    findings.site = await this.#examineSite(files, siteFolders);
    this.#images.write(RECORD, JSON.stringify(findings));
    if (purpose === 'move') await this.#onSocketFiles('setAside');
    return findings;
  }

  async #examine(pids: readonly number[], open: readonly OpenFile[], purpose: Purpose): Promise<Findings> {
    const { direct, links } = reopenedNames(this.#read('files.img'), this.#read('remap-fpath.img'));
    // CRIU removes its link as soon as the task runs on.
    if (purpose === 'checkpoint' && links.length > 0)
      throw pinnedError('it has a removed hard link of a file in /home open; close that file');
    const names = new Set(direct);
    const { homeInode, files } = await this.#identify(
      open.filter((file) => !file.isDeleted && names.has(file.path)),
    );
    for (const { path } of files) names.delete(path);
    const [changed] = names;
    if (changed !== undefined)
      throw pinnedError(`its open file ${changed} was replaced while it was being saved`);
    const fifos = new Set(files.filter(({ isFifo }) => isFifo).map(({ path }) => path));
    const { always, mapping } = purpose === 'checkpoint' ? {} : await this.#sharing(pids, open, fifos);
    const lockable = this.#poolType.startsWith('fuse')
      ? open.filter((file) => isInHome(file) && !fifos.has(file.path))
      : [];
    const unread = unreadQueues(this.folder.factsOf('dump') ?? {});
    const obstacle =
      always ??
      watchObstacle(lostEventsOf(unread, this.#watches)) ??
      (this.#isPoolLocal ? undefined : mapping) ??
      (await hiddenLockObstacle(this.home.poolFolder, lockable));
    if (obstacle !== undefined) throw pinnedError(obstacle);
    const unwatchedSinceMs = unread.length > 0 ? 0 : this.folder.stoppedAtMs - CLOCK_TICK_MS;
    const [walked] = await walkedFiles(open.filter(({ path }) => isInHome({ path: `${path}/` })));
    const deleted = this.#deleted;
    const touched = [
      '/home',
      ...deleted.touchedFolders,
      ...socketPaths(this.#read('files.img')).map(dirname),
    ];
    return {
      purpose,
      holdsLocks: holdsSharedLock(open),
      homeInode,
      files,
      sharedMemory: mapping?.toString(),
      unwatchedSinceMs,
      listings: await quietListings(this.home, this.#watches, touched, unwatchedSinceMs),
      privateFolders: deleted.privateFolders(pids[0]!),
      walked: walked && { path: walked.path, device: await this.#homeDevice() },
    };
  }

  async #examineSite(open: readonly OpenFile[], folders: string[]): Promise<Findings['site']> {
    const files = await this.#identifySiteFiles(open, folders.map(siteFolderPath));
    const writable = writablePathsOf(folders);
    const used = [...files.filter(({ isFifo }) => isFifo), ...this.#watches].find(({ path }) =>
      isInAny(writable, `${path}/`),
    );
    const onFuse = writable.filter((path) => mountOf(hostMounts(), path)?.type.startsWith('fuse'));
    const obstacle =
      sharedUseObstacle(used?.path ?? socketPaths(this.#read('files.img'), writable)[0]) ??
      (await hiddenLockObstacle(
        this.home.poolFolder,
        open.filter(({ path }) => isInAny(onFuse, path)),
      ));
    if (obstacle !== undefined) throw pinnedError(obstacle);
    return { folders, files, hosts: hostsOfWritableFolders(folders) };
  }

  async #sharing(
    pids: readonly number[],
    open: readonly OpenFile[],
    fifos: ReadonlySet<string>,
  ): Promise<ReturnType<typeof sharingObstacles>> {
    const own = open.filter((file) => mayBeShared(file, fifos));
    if (own.length === 0) return {};
    return sharingObstacles(own, await openFilesOf(await processesOfUser(this.home.uid, pids)), fifos);
  }

  /** The source's agent has signed them with the checkpoint. */
  get siteFolders(): string[] {
    return this.#findings?.site?.folders ?? [];
  }

  get isOfMove(): boolean {
    return this.#findings?.purpose === 'move';
  }

  /** Whether it has a lock that other tasks may wait for. */
  get holdsLocks(): boolean {
    return this.#findings?.holdsLocks === true;
  }

  /** Edits the checkpoint for this node. */
  async beforeRestore(): Promise<void> {
    const { sharedMemory } = this.#findings ?? {};
    if (sharedMemory !== undefined && !this.#isPoolLocal) throw pinnedError(sharedMemory);
    // A source that takes its task back has nothing outdated, and must not fail here.
    if (!this.folder.hasBegun('dump')) {
      await this.#dropCachedNames(this.home.poolFolder);
      for (const [path, host] of Object.entries(hostsOfWritableFolders(this.siteFolders))) {
        if (host !== this.#findings?.site?.hosts?.[path])
          throw pinnedError(
            msg`${path} is on a node's own disk, so a task that moves would lose what it wrote`,
          );
        await this.#dropCachedNames(path);
      }
    }
    await this.#editTables(this.#read('files.img'));
    // Another task may have bound these names since, and needs its sockets back if this restore fails.
    if (!this.isOfMove) await this.#onSocketFiles('setAside');
  }

  /** Edits a trial's copy of the checkpoint. */
  beforeTrial(): Promise<void> {
    return this.#editTables(withoutSocketFiles(this.#read('files.img')));
  }

  async #editTables(saved: Buffer): Promise<void> {
    const { files = [], privateFolders } = this.#findings ?? {};
    const named = withTerminalNames(saved, this.#read('tty-info.img'));
    const table = withCorrectTimers(withoutSharedSizes(named, this.siteFolders.map(siteFolderPath)));
    this.#images.override(
      'files.img',
      isRepairing('deleted-files') ? await this.#deleted.rename(table, privateFolders) : table,
    );
    const alive = await this.#fifosStillOpen(files.filter(({ isFifo }) => isFifo));
    if (alive.length > 0)
      this.#images.override('fifo-data.img', withoutFifoData(this.#read('fifo-data.img'), alive));
  }

  /** Removes the names that were created in `/home` for a restore, once that has ended. */
  async removeLeftovers(): Promise<void> {
    if (!this.#images.isOverridden('files.img')) return;
    const hasRun = this.folder.isReleased('restore');
    if (!this.isOfMove) await this.#onSocketFiles(hasRun ? 'remove' : 'putBack');
    if (hasRun) await this.#deleted.removeLinks();
    else await this.#deleted.removeLeftovers();
  }

  /** An NFS client remembers names and attributes for a minute, and would hide from the task what it did on its former node. */
  async #dropCachedNames(folder: string): Promise<void> {
    const mount = mountOf(hostMounts(), folder);
    if (!mount?.type.startsWith('nfs')) return;
    const revalidate = join(await hostProgramFolder(), 'drvs-revalidate');
    await unlessHung(folder, execute(revalidate, [mount.path]), REMOUNT_TIMEOUT_MS);
  }

  /** If the source is on this host and holds its copy, the kernel still has their data. @returns their inodes */
  async #fifosStillOpen(fifos: readonly SavedFile[]): Promise<string[]> {
    if (fifos.length === 0) return [];
    const here = ({ path }: SavedFile): string => join(this.#homeFolder, path.slice(HOME.length));
    const statuses = await statusesOf(
      this.home.poolFolder,
      fifos.flatMap((fifo) => [fifo.link, here(fifo)]),
    );
    return fifos.flatMap((fifo) => {
      const [held, named] = [statuses.get(fifo.link), statuses.get(here(fifo))];
      return held?.isFifo && held.device === named?.device && held.inode === named.inode ? [held.inode] : [];
    });
  }

  /**
   * While the restored task is held.
   * @param hasSource its source is frozen, and can run on in its place
   * @param isLate other tasks have run since it was suspended
   * @throws DrvsError with `details.pinned` if it must not run
   */
  async verify(
    pids: readonly number[],
    { hasSource, isLate }: { hasSource: boolean; isLate: boolean },
  ): Promise<void> {
    const findings = this.#findings;
    if (findings === undefined) return;
    const { purpose, files, unwatchedSinceMs, listings, walked } = findings;
    if (files.length > 0) {
      const restored = await this.#identify((await openFilesOf(pids)).filter(isInHome));
      const hasSameInodes = restored.homeInode === findings.homeInode;
      const difference = differenceOf(files, restored.files, {
        hasSameInodes,
        hasLostLocks: purpose === 'checkpoint' || isLate,
      });
      if (difference !== undefined) throw pinnedError(difference);
    }
    if (findings.site?.files.length) await this.#verifySiteFiles(pids, findings.site.files);
    const watched = await replayEvents(this.home, this.#watches, unwatchedSinceMs, listings);
    // Otherwise no other copy is left, and all other tasks were stopped too, or the task has been lost.
    if (!hasSource) return;
    const hasNewDevice = walked !== undefined && walked.device !== (await this.#homeDevice());
    const obstacle = watchObstacle(watched) ?? walkObstacle(hasNewDevice ? walked.path : undefined);
    if (obstacle !== undefined) throw pinnedError(obstacle);
  }

  async #homeDevice(): Promise<string> {
    return (await statusesOf(this.home.poolFolder, [this.#homeFolder])).get(this.#homeFolder)?.device ?? '';
  }

  /** Each node may have its own copy of a site's folder, so size and time stand for identity unless it is the same file. */
  async #verifySiteFiles(pids: readonly number[], saved: readonly SavedFile[]): Promise<void> {
    const siteFolders = this.siteFolders.map(siteFolderPath);
    const restored = await this.#identifySiteFiles(await openFilesOf(pids, siteFolders), siteFolders);
    const copies = saved.filter((file) => !restored.some((now) => isSameFile(file, now)));
    const difference = differenceOf(copies, restored, { hasSameInodes: false, hasLostLocks: false });
    if (difference !== undefined) throw pinnedError(difference);
  }

  async #identifySiteFiles(open: readonly OpenFile[], folders: readonly string[]): Promise<SavedFile[]> {
    return (await this.#identify(open.filter(({ path }) => isInAny([...folders, TEX_FOLDER], path)))).files;
  }

  /** At the source of a move, when its copy has ended or is about to run on. */
  async settle(): Promise<void> {
    if (!this.folder.hasBegun('dump') || !this.isOfMove) return;
    await this.#onSocketFiles(this.folder.isReleased('dump') ? 'remove' : 'putBack');
  }

  async #onSocketFiles(action: keyof typeof SOCKET_FILES): Promise<void> {
    const prefix = `.drvs-socket-${this.folder.token}-`;
    await runInHome(this.home, SOCKET_FILES[action], socketPaths(this.#read('files.img')), prefix);
  }

  async #identify(open: readonly OpenFile[]): Promise<{ homeInode: string; files: SavedFile[] }> {
    if (open.length === 0) return { homeInode: '', files: [] };
    const distinct = distinctFiles(open);
    const statuses = await statusesOf(this.home.poolFolder, [
      this.#homeFolder,
      ...distinct.map(({ link }) => link),
    ]);
    const files = distinct.flatMap(({ path, link, isLocked = false }) => {
      const status = statuses.get(link);
      return status ? [{ ...status, path, link, isLocked }] : [];
    });
    return { homeInode: statuses.get(this.#homeFolder)?.inode ?? '', files };
  }

  get #homeFolder(): string {
    return join(this.home.poolFolder, 'home');
  }

  get #poolType(): string {
    return mountOf(hostMounts(), this.#homeFolder)?.type ?? '';
  }

  get #isPoolLocal(): boolean {
    return isLocalFileSystem(this.#poolType);
  }

  get #watches(): ReturnType<typeof watchesOf> {
    return watchesOf(this.#read('files.img'));
  }

  get #deleted(): DeletedFiles {
    return new DeletedFiles(this.home, this.#images, this.folder.token);
  }

  get #findings(): Findings | undefined {
    return Findings.optional().parse(this.#images.readJson(RECORD));
  }

  #read(name: string): Buffer {
    return this.#images.read(name);
  }
}
