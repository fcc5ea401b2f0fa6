/** At the source: finds what keeps a task's files from moving, and records what a restore must find again. */

import { dirname } from 'node:path';
import { homeOf, msg, siteFolderPath, writablePathsOf } from '@drvs/contracts';
import { hostMounts, mountOf } from '../../../host/mount-table.js';
import { hostsOfWritableFolders } from '../../../host/site-folders.js';
import type { ContainerRoot } from '../containers/container-mounts.js';
import { hasIdentityLibrary } from '../identity-library.js';
import { TEX_FOLDER } from '../task-root.js';
import type { CheckpointFolder } from './checkpoint-folder.js';
import { ownIpcObstacle, removedBindObstacle, renamedBindsOf, useTaskPaths } from './container-files.js';
import { lostEventsOf, quietListings, unreadQueues } from './file-watches.js';
import { type Home } from './home-commands.js';
import { cpuTimeRisk, identityObstacle, identityRisk } from './identity-risks.js';
import { poolTime } from './later-changes.js';
import { mappedLockObstacle } from './mapped-locks.js';
import { nameNfsFolders } from './nfs-mounts.js';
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
  siteHomeObstacle,
  unnamedFileObstacle,
  walkedFiles,
  walkObstacle,
  watchObstacle,
} from './obstacles.js';
import {
  holdsSharedLock,
  isInAny,
  isInHome,
  isKernelFile,
  isPrivate,
  type OpenFile,
  openFilesOf,
  processesOfHost,
  processesOfUser,
} from './open-files.js';
import { type Findings, type Purpose, SavedFiles } from './saved-files.js';
import { reopenedNames, socketPaths } from './shared-files.js';

/** The kernel stamps files with a clock that lags by up to a tick. */
const CLOCK_TICK_MS = 10;

/** Spares the task a pause that would be in vain. @throws DrvsError with `details.pinned` */
export async function requireSavableFiles(
  pids: readonly number[],
  purpose: Purpose,
  siteFolders: string[],
  { site, hasAddress }: Pick<Home, 'site' | 'hasAddress'>,
): Promise<OpenFile[]> {
  const paths = siteFolders.map(siteFolderPath);
  const files = await openFilesOf(pids, paths);
  const shared = files.filter((file) => file.isLocked || (file.isSharedMapping && file.isWritable));
  // Machines outside the DRVM write to the site's folders and homes too, so no freeze protects a lock there.
  const sharedIn = (folders: string[]): string | undefined =>
    shared.find(({ path }) => isInAny(folders, `${path}/`))?.path;
  // The target has its own copy of /tmp and of the image, whose inode numbers or change times may differ.
  const copied = files.filter(({ path }) => !isKernelFile(path) && !isInAny(['/home', ...paths], `${path}/`));
  const obstacle =
    directoryObstacle(files) ??
    walkObstacle((await walkedFiles(copied))[0]?.path) ??
    removedBindObstacle(pids) ??
    ownIpcObstacle(pids) ??
    leaseObstacle(files) ??
    unnamedFileObstacle(files) ??
    siteFileObstacle(files, [...paths, TEX_FOLDER]) ??
    sharedUseObstacle(sharedIn(writablePathsOf(siteFolders))) ??
    siteHomeObstacle(site && sharedIn([homeOf(site)])) ??
    // The target of a move compares its own numbers of the shared folders. A stored task may resume anywhere.
    identityObstacle(
      await identityRisk(pids, {
        isTranslated: hasIdentityLibrary(pids),
        isRenumbered: purpose === 'move' ? isPrivate : () => true,
      }),
    ) ??
    (purpose === 'checkpoint' || (purpose === 'move' && hasAddress)
      ? undefined
      : await connectionObstacle(pids[0]!));
  if (obstacle !== undefined) throw pinnedError(obstacle);
  return files;
}

export class SourceFiles {
  private readonly saved: SavedFiles;

  constructor(
    private readonly home: Home,
    private readonly folder: CheckpointFolder,
  ) {
    this.saved = new SavedFiles(home, folder);
  }

  /** While the saved task is held. A repeated call gives the same result. @throws DrvsError with `details.pinned` */
  async record(
    pids: readonly number[],
    purpose: Purpose,
    siteFolders: string[],
    roots: readonly ContainerRoot[] = [],
  ): Promise<{ holdsLocks: boolean }> {
    const known = this.saved.findings;
    if (known !== undefined) return known;
    const files = await requireSavableFiles(pids, purpose, siteFolders, this.home);
    const hidden =
      identityObstacle(await cpuTimeRisk(pids, this.folder.factsOf('dump'))) ??
      (await mappedLockObstacle(pids, files, this.home.uid, writablePathsOf(siteFolders)));
    if (hidden !== undefined) throw pinnedError(hidden);
    const findings = await this.#examine(pids, files, purpose);
    findings.site = await this.#examineSite(files, siteFolders);
    if (roots.length > 0) findings.containers = { roots: [...roots], binds: renamedBindsOf(pids) };
    // Last, because an NFS client writes back the files that are examined.
    if (purpose === 'checkpoint') findings.ranOnAt = await poolTime(this.home.poolFolder);
    this.saved.record(findings);
    if (purpose === 'move') await this.saved.onSocketFiles('setAside');
    return findings;
  }

  async #examine(pids: readonly number[], open: readonly OpenFile[], purpose: Purpose): Promise<Findings> {
    nameNfsFolders(this.saved.images);
    const table = useTaskPaths(this.saved.images, pids);
    const { direct, links } = reopenedNames(table, this.saved.images.read('remap-fpath.img'));
    // CRIU removes its link as soon as the task runs on.
    if (purpose === 'checkpoint' && links.length > 0)
      throw pinnedError('it has a removed hard link of a file in /home open; close that file');
    const names = new Set(direct);
    const { homeInode, files } = await this.saved.identify(
      open.filter((file) => !file.isDeleted && names.has(file.path)),
    );
    for (const { path } of files) names.delete(path);
    const [changed] = names;
    if (changed !== undefined)
      throw pinnedError(msg`its open file ${changed} was replaced while it was being saved`);
    const fifos = new Set(files.filter(({ isFifo }) => isFifo).map(({ path }) => path));
    const { always, mapping } = purpose === 'checkpoint' ? {} : await this.#sharing(pids, open, fifos);
    const lockable = this.saved.poolType.startsWith('fuse')
      ? open.filter((file) => isInHome(file) && !fifos.has(file.path))
      : [];
    const unread = unreadQueues(this.folder.factsOf('dump') ?? {});
    const obstacle =
      always ??
      watchObstacle(lostEventsOf(unread, this.saved.watches)) ??
      (this.saved.isPoolLocal ? undefined : mapping) ??
      (await hiddenLockObstacle(this.home.poolFolder, lockable));
    if (obstacle !== undefined) throw pinnedError(obstacle);
    const unwatchedSinceMs = unread.length > 0 ? 0 : this.folder.stoppedAtMs - CLOCK_TICK_MS;
    const deleted = this.saved.deleted;
    const touched = [
      homeOf(this.home.account),
      ...deleted.touchedFolders,
      ...socketPaths(this.saved.table).map(dirname),
    ];
    return {
      purpose,
      account: this.home.account,
      siteAccount: this.home.site,
      holdsLocks: holdsSharedLock(open),
      homeInode,
      files,
      sharedMemory: mapping?.toString(),
      unwatchedSinceMs,
      listings: await quietListings(this.home, this.saved.watches, touched, unwatchedSinceMs),
      privateFolders: deleted.privateFolders(pids[0]!),
    };
  }

  async #examineSite(open: readonly OpenFile[], folders: string[]): Promise<Findings['site']> {
    const files = await this.saved.identifySiteFiles(open, folders.map(siteFolderPath));
    const writable = writablePathsOf(folders);
    const used = [...files.filter(({ isFifo }) => isFifo), ...this.saved.watches].find(({ path }) =>
      isInAny(writable, `${path}/`),
    );
    const { site } = this.home;
    // First, because it has an automounter mount them.
    const hosts = await hostsOfWritableFolders(this.saved.withSiteHome(folders));
    const onFuse = [...writable, ...(site ? [homeOf(site)] : [])].filter((path) =>
      mountOf(hostMounts(), site && path === homeOf(site) ? site.realHome : path)?.type.startsWith('fuse'),
    );
    const obstacle =
      sharedUseObstacle(used?.path ?? socketPaths(this.saved.table, writable)[0]) ??
      (await hiddenLockObstacle(
        this.home.poolFolder,
        open.filter(({ path }) => isInAny(onFuse, path)),
      ));
    if (obstacle !== undefined) throw pinnedError(obstacle);
    return { folders, files, hosts };
  }

  async #sharing(
    pids: readonly number[],
    open: readonly OpenFile[],
    fifos: ReadonlySet<string>,
  ): Promise<ReturnType<typeof sharingObstacles>> {
    const own = open.filter((file) => mayBeShared(file, fifos));
    if (own.length === 0) return {};
    const ofTasks = await openFilesOf(await processesOfUser(this.home.uid, pids));
    return sharingObstacles(own, [...ofTasks, ...(await this.#siteFifosOfOthers(pids, fifos))], fifos);
  }

  /** Any process of the host can open a FIFO in a home of the site. Those outside a task know it by the host's path. */
  async #siteFifosOfOthers(pids: readonly number[], fifos: ReadonlySet<string>): Promise<OpenFile[]> {
    const { site } = this.home;
    if (site === undefined || ![...fifos].some((path) => isInAny([homeOf(site)], path))) return [];
    const inTask = (path: string): string =>
      isInAny([site.realHome], path) ? homeOf(site) + path.slice(site.realHome.length) : path;
    return (await openFilesOf(await processesOfHost(pids)))
      .map((file) => ({ ...file, path: inTask(file.path) }))
      .filter(({ path }) => fifos.has(path));
  }

  /** At the source of a move, when its copy has ended or is about to run on. */
  async settle(): Promise<void> {
    if (!this.folder.hasBegun('dump') || !this.saved.isOfMove) return;
    await this.saved.onSocketFiles(this.folder.isReleased('dump') ? 'remove' : 'putBack');
  }
}
