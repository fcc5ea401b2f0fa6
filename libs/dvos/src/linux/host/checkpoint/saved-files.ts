/**
 * A checkpoint's record of the task's files, which source-files.ts writes and restored-files.ts checks. A checkpoint of release
 * 0.2.0 has no such record, and is restored unchecked.
 */

import { join } from 'node:path';
import { homeOf, siteFolderOf, TaskAccount } from '@drvs/contracts';
import { z } from 'zod';
import { hostMounts, isLocalFileSystem, mountOf } from '../../../host/mount-table.js';
import { ContainerRoot } from '../containers/container-mounts.js';
import { SiteAccount } from '../site-accounts.js';
import { TEX_FOLDER } from '../task-root.js';
import type { CheckpointFolder } from './checkpoint-folder.js';
import { CheckpointImages } from './checkpoint-images.js';
import { DeletedFiles } from './deleted-files.js';
import { distinctFiles, SavedFile, statusesOf } from './file-identity.js';
import { type Home, runInHome } from './home-commands.js';
import { isInAny, type OpenFile } from './open-files.js';
import { socketPaths, watchesOf } from './shared-files.js';

const RECORD = 'saved-files.json';

/**
 * A restore binds a new socket file in place of the old one, which the source needs if the move is undone. So the old one is
 * renamed: with a second link instead, the next dump would take it for deleted. It waits at the top of the task's home, as the task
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
  account: TaskAccount.optional(),
  siteAccount: SiteAccount.optional(),
  holdsLocks: z.boolean(),
  /** The inode of `/home` itself, as the source sees it. */
  homeInode: z.string(),
  /** Those that a restore opens by name. */
  files: z.array(SavedFile),
  /** Why it cannot go to a host with a cache of its own. */
  sharedMemory: z.string().optional(),
  /** Since when its inotify watches lack events. */
  unwatchedSinceMs: z.number(),
  /** Of a periodic checkpoint: when the task ran on, by the pool's clock. Releases up to 0.5 did not record it. */
  ranOnAt: z.string().optional(),
  /** Of the watched folders whose times the move itself changes. */
  listings: z.record(z.string(), z.string()).optional(),
  /** The folders above those that it has removed from its own file systems, and still uses. */
  privateFolders: z.array(z.string()).optional(),
  /** The roots that it has mounted for containers, and their binds (container-files.ts). */
  containers: z.object({ roots: z.array(ContainerRoot), binds: z.array(z.string()) }).optional(),
  /** The site's folders that it has mounted, and its open files in them. */
  site: z
    .object({
      folders: z.array(z.string()),
      files: z.array(SavedFile),
      hosts: z.record(z.string(), z.string()).optional(),
    })
    .optional(),
});
export type Findings = z.infer<typeof Findings>;

export class SavedFiles {
  readonly images: CheckpointImages;
  #findings: Findings | undefined;
  #table: Buffer | undefined;

  constructor(
    private readonly slice: Home,
    private readonly folder: CheckpointFolder,
  ) {
    this.images = new CheckpointImages(folder.images);
  }

  /** With the account of the saved task. */
  get home(): Home {
    const {
      poolFolder,
      uid,
      siteView,
      account = this.findings?.account,
      site = this.findings?.siteAccount,
    } = this.slice;
    return { poolFolder, uid, siteView, account, site };
  }

  get findings(): Findings | undefined {
    this.#findings ??= Findings.optional().parse(this.images.readJson(RECORD));
    return this.#findings;
  }

  record(findings: Findings): void {
    this.images.write(RECORD, JSON.stringify(findings));
  }

  /** CRIU's table of open files, as it was saved. Read it only after the dump. */
  get table(): Buffer {
    this.#table ??= this.images.read('files.img');
    return this.#table;
  }

  /** The source's agent has signed them with the checkpoint. */
  get siteFolders(): string[] {
    return this.findings?.site?.folders ?? [];
  }

  /** Those on the site's servers that it can write, as `siteFolders` names them. */
  withSiteHome(folders: readonly string[]): string[] {
    const { site } = this.home;
    return [...folders, ...(site ? [siteFolderOf(site.realHome, true)] : [])];
  }

  get isOfMove(): boolean {
    return this.findings?.purpose === 'move';
  }

  /** Whether it has a lock that other tasks may wait for. */
  get holdsLocks(): boolean {
    return this.findings?.holdsLocks === true;
  }

  async identifySiteFiles(open: readonly OpenFile[], folders: readonly string[]): Promise<SavedFile[]> {
    return (await this.identify(open.filter(({ path }) => isInAny([...folders, TEX_FOLDER], path)))).files;
  }

  async onSocketFiles(action: keyof typeof SOCKET_FILES): Promise<void> {
    const prefix = `.${homeOf(this.home.account).slice('/home'.length)}/.drvs-socket-${this.folder.token}-`;
    await runInHome(this.home, SOCKET_FILES[action], socketPaths(this.table), prefix);
  }

  async identify(open: readonly OpenFile[]): Promise<{ homeInode: string; files: SavedFile[] }> {
    if (open.length === 0) return { homeInode: '', files: [] };
    const distinct = distinctFiles(open);
    const statuses = await statusesOf(this.home.poolFolder, [
      this.homeFolder,
      ...distinct.map(({ link }) => link),
    ]);
    const files = distinct.flatMap(({ path, link, isLocked = false }) => {
      const status = statuses.get(link);
      return status ? [{ ...status, path, link, isLocked }] : [];
    });
    return { homeInode: statuses.get(this.homeFolder)?.inode ?? '', files };
  }

  get homeFolder(): string {
    return join(this.home.poolFolder, 'home');
  }

  get poolType(): string {
    return mountOf(hostMounts(), this.homeFolder)?.type ?? '';
  }

  get isPoolLocal(): boolean {
    return isLocalFileSystem(this.poolType);
  }

  get watches(): ReturnType<typeof watchesOf> {
    return watchesOf(this.table);
  }

  get deleted(): DeletedFiles {
    return new DeletedFiles(this.home, this.images, this.folder.token);
  }
}
