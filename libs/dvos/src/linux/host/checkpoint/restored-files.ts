/** At the target: does for a task's files what CRIU does not, so that the task finds them as it left them or does not run. */

import { join } from 'node:path';
import { homeOf, type Localizable, msg, siteFolderPath, writablePathsOf } from '@drvs/contracts';
import { hostMounts, mountOf } from '../../../host/mount-table.js';
import { unlessHung } from '../../../host/pool/pool-command.js';
import { execute } from '../../../host/programs.js';
import { hostsOfWritableFolders, siteMountOf } from '../../../host/site-folders.js';
import { hostProgramFolder } from '../../../supervisor/host/init-program.js';
import type { CheckpointFolder } from './checkpoint-folder.js';
import { requireSameBinds } from './container-files.js';
import { differenceOf, isSameFile, SavedFile, statusesOf } from './file-identity.js';
import { replayEvents } from './file-watches.js';
import { type Home, viewOf } from './home-commands.js';
import { HomeProgramCopies } from './home-programs.js';
import { HostFileCopies } from './host-files.js';
import { cpuTimeRisk, identityRisk } from './identity-risks.js';
import { poolTimeAt, requireUnchanged } from './later-changes.js';
import { pinnedError, watchObstacle } from './obstacles.js';
import { isInAny, isInHome, openFilesOf } from './open-files.js';
import { isRepairing } from './repairs.js';
import { SavedFiles } from './saved-files.js';
import { withoutFifoData, withoutSharedSizes, withoutSocketFiles } from './shared-files.js';
import { hostPidsOf } from './task-snapshot.js';
import { withTerminalNames } from './terminals.js';
import { withCorrectTimers } from './timerfds.js';

/** A remount first writes back what the node has cached. */
const REMOUNT_TIMEOUT_MS = 60_000;

export class RestoredFiles {
  readonly saved: SavedFiles;
  /** The paths of the open files that `verify` has found under their former device numbers. */
  readonly #onSameDevice = new Set<string>();
  /** Those that it has found under other inode numbers. */
  readonly #newInodes = new Set<string>();

  constructor(
    private readonly home: Home,
    private readonly folder: CheckpointFolder,
  ) {
    this.saved = new SavedFiles(home, folder);
  }

  /** Edits the checkpoint for this node. */
  async beforeRestore(unchangedSinceMs?: number): Promise<void> {
    const { sharedMemory, ranOnAt } = this.saved.findings ?? {};
    if (sharedMemory !== undefined && !this.saved.isPoolLocal) throw pinnedError(sharedMemory);
    // A source that takes its task back has nothing outdated, and must not fail here.
    if (!this.folder.hasBegun('dump')) {
      await this.#dropCachedNames(this.home.poolFolder);
      for (const [path, host] of Object.entries(
        await hostsOfWritableFolders(this.saved.withSiteHome(this.saved.siteFolders)),
      )) {
        if (host !== this.saved.findings?.site?.hosts?.[path])
          throw pinnedError(
            msg`${path} is on a node's own disk, so a task that moves would lose what it wrote`,
          );
        await this.#dropCachedNames(path);
      }
      if (unchangedSinceMs !== undefined) {
        const since = ranOnAt ?? (await poolTimeAt(this.home.poolFolder, unchangedSinceMs));
        await requireUnchanged(this.saved.home, since, writablePathsOf(this.saved.siteFolders));
      }
      await new HomeProgramCopies(this.saved).useChanged();
    }
    await new HostFileCopies(this.folder).useDiffering();
    await this.#editTables(this.saved.table);
    // Another task may have bound these names since, and needs its sockets back if this restore fails.
    if (!this.saved.isOfMove) await this.saved.onSocketFiles('setAside');
  }

  /** Edits a trial's copy of the checkpoint. */
  beforeTrial(): Promise<void> {
    return this.#editTables(withoutSocketFiles(this.saved.table));
  }

  async #editTables(saved: Buffer): Promise<void> {
    const { files = [], privateFolders } = this.saved.findings ?? {};
    const named = withTerminalNames(saved, this.saved.images.read('tty-info.img'));
    const table = withCorrectTimers(withoutSharedSizes(named, this.saved.siteFolders.map(siteFolderPath)));
    this.saved.images.override(
      'files.img',
      isRepairing('deleted-files') ? await this.saved.deleted.rename(table, privateFolders) : table,
    );
    const alive = await this.#fifosStillOpen(files.filter(({ isFifo }) => isFifo));
    if (alive.length > 0)
      this.saved.images.override(
        'fifo-data.img',
        withoutFifoData(this.saved.images.read('fifo-data.img'), alive),
      );
  }

  /** Removes the names that were created in `/home` for a restore, once that has ended. */
  async removeLeftovers(): Promise<void> {
    if (!this.saved.images.isOverridden('files.img')) return;
    const hasRun = this.folder.isReleased('restore');
    if (!this.saved.isOfMove) await this.saved.onSocketFiles(hasRun ? 'remove' : 'putBack');
    if (hasRun) await this.saved.deleted.removeLinks();
    else await this.saved.deleted.removeLeftovers();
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
    const here = ({ path }: SavedFile): string => join(viewOf(this.saved.home), path);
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
    const findings = this.saved.findings;
    if (findings === undefined) return;
    if (findings.containers) requireSameBinds(pids, findings.containers.binds);
    const { purpose, unwatchedSinceMs, listings } = findings;
    const copied = new HomeProgramCopies(this.saved).usedPaths;
    const files = findings.files.filter(({ path }) => !copied.includes(path));
    if (files.length > 0) {
      const restored = await this.saved.identify((await openFilesOf(pids)).filter(isInHome));
      this.#noteNumbers(files, restored.files);
      const hasSameInodes = restored.homeInode === findings.homeInode;
      const difference = differenceOf(files, restored.files, {
        hasSameInodes,
        hasLostLocks: purpose === 'checkpoint' || isLate,
      });
      if (difference !== undefined) throw pinnedError(difference);
    }
    if (findings.site?.files.length) await this.#verifySiteFiles(pids, findings.site.files);
    const { home, watches } = this.saved;
    const watched = await replayEvents(
      home,
      watches,
      unwatchedSinceMs,
      listings,
      await this.#remoteFolders(),
    );
    // Otherwise no other copy is left, and all other tasks were stopped too, or the task has been lost.
    if (!hasSource || watched === undefined) return;
    const isOwnWatch = isInAny([homeOf(home.account)], `${watched}/`) || !isInAny(['/home'], `${watched}/`);
    throw pinnedError(watchObstacle(watched)!, { missesEvents: true, isOwnWatch });
  }

  /** The task's home, if it is on one of the site's NFS servers. */
  async #remoteFolders(): Promise<string[]> {
    const { site } = this.saved.home;
    return site && (await siteMountOf(site.realHome))?.type.startsWith('nfs') ? [homeOf(site)] : [];
  }

  /** After `verify`: how the new device numbers, start times and CPU clocks could harm the restored task. */
  async identityRisk(): Promise<Localizable | undefined> {
    const facts = this.folder.factsOf('restore') ?? {};
    const pids = hostPidsOf(facts);
    const risk = await identityRisk(pids, {
      isTranslated: '#restores' in facts && !('#renumbered' in facts),
      newInodes: this.#newInodes,
      isRenumbered: (path) => !this.#onSameDevice.has(path),
    });
    return risk ?? cpuTimeRisk(pids);
  }

  #noteNumbers(saved: readonly SavedFile[], restored: readonly SavedFile[]): void {
    const byPath = new Map(saved.map((file) => [file.path, file]));
    for (const { path, device, inode } of restored) {
      const before = byPath.get(path);
      if (before?.device === device) this.#onSameDevice.add(path);
      if (before !== undefined && before.inode !== inode) this.#newInodes.add(path);
    }
  }

  /** Each node may have its own copy of a site's folder, so size and time stand for identity unless it is the same file. */
  async #verifySiteFiles(pids: readonly number[], saved: readonly SavedFile[]): Promise<void> {
    const siteFolders = this.saved.siteFolders.map(siteFolderPath);
    const restored = await this.saved.identifySiteFiles(await openFilesOf(pids, siteFolders), siteFolders);
    this.#noteNumbers(saved, restored);
    const copies = saved.filter((file) => !restored.some((now) => isSameFile(file, now)));
    const difference = differenceOf(copies, restored, { hasSameInodes: false, hasLostLocks: false });
    if (difference !== undefined) throw pinnedError(difference);
  }
}
