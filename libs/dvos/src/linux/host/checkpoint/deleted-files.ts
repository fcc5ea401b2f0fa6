/**
 * CRIU restores a deleted file or folder by creating it under its former name, opening it and removing it. That name may be
 * another file's by now, and other tasks would see it meanwhile. So each gets a hidden name that belongs to this restore alone.
 * The programs and libraries that an upgrade of the host has replaced in the read-only `/usr` (host-files.ts) are created in `/tmp`.
 */

import { lstatSync } from 'node:fs';
import { posix } from 'node:path';
import { homeOf, TASK_UID } from '@drvs/contracts';
import type { CheckpointImages } from './checkpoint-images.js';
import { type Home, printedPaths, runInHome } from './home-commands.js';
import { isInHome } from './open-files.js';
import {
  ghostName,
  isRemovedFolder,
  onMount,
  type RemappedFile,
  remappedFiles,
  withNames,
  withOwner,
} from './shared-files.js';

const USABLE_FOLDERS = String.raw`for path; do [ ! -d "$path" ] || [ -L "$path" ] || [ ! -w "$path" ] || printf '%s\0' "$path"; done`;

/** A replaced file of the host that an earlier restore has created. */
const FORMERLY_OF_HOST = /^\/tmp\/\.drvs-\w+-usr-\d+/;

const ghostOf = ({ remapId }: RemappedFile): string => ghostName(remapId);
const isOfHost = ({ path, link }: RemappedFile): boolean =>
  (path.startsWith('/usr/') || FORMERLY_OF_HOST.test(path)) && link === undefined;

/** From the nearest one up to the top folder, such as `/home`. */
function ancestorsOf(path: string): string[] {
  const parent = posix.dirname(path);
  return parent === '/' || parent === path ? [] : [parent, ...ancestorsOf(parent)];
}

export class DeletedFiles {
  readonly #files: (RemappedFile & { isFolder: boolean })[];
  readonly #prefix: string;

  /** @param token unique to this restore */
  constructor(
    private readonly home: Home,
    private readonly images: CheckpointImages,
    token: string,
  ) {
    this.#prefix = `.drvs-${token}-`;
    this.#files = remappedFiles(images.read('files.img'), images.read('remap-fpath.img'))
      .map((file) => ({
        ...file,
        isFolder: !file.link && isRemovedFolder(images.readStart(ghostOf(file))),
      }))
      .filter((file) => file.isFolder || isInHome(file) || isOfHost(file));
  }

  get #top(): string {
    return homeOf(this.home.account);
  }

  /** The folders of `/home` in which a restore may create and remove names. */
  get touchedFolders(): string[] {
    const shared = this.#files.filter(isInHome);
    return [
      ...new Set(
        shared.flatMap(({ path, isFolder }) => (isFolder ? [...ancestorsOf(path), this.#top] : this.#top)),
      ),
    ];
  }

  /** At the source: the folders above the removed ones in the task's own file systems. No link is followed. */
  privateFolders(hostPid: number): string[] {
    const isFolder = (path: string): boolean | undefined =>
      lstatSync(`/proc/${hostPid}/root${path}`, { throwIfNoEntry: false })?.isDirectory();
    return this.#files
      .filter(({ path }) => /^\/(tmp|dev\/shm)\//.test(path))
      .flatMap(({ path }) => {
        const folders = ancestorsOf(path).reverse();
        const missing = folders.findIndex((folder) => !isFolder(folder));
        return missing < 0 ? folders : folders.slice(0, missing);
      });
  }

  /**
   * A removed folder stays beside its former place, so that `cd ..` still works.
   * @param privateFolders unknown for a checkpoint of an earlier release
   * @returns files.img with the hidden names
   */
  async rename(table: Buffer, privateFolders: readonly string[] | undefined): Promise<Buffer> {
    const candidates = this.touchedFolders.filter((path) => isInHome({ path }));
    const found = printedPaths(await runInHome(this.home, USABLE_FOLDERS, candidates));
    const usable = new Set([this.#top, ...found, ...(privateFolders ?? [])]);
    const names = new Map<number, string>();
    const replaced = new Set(this.#files.filter(isOfHost).map(({ id }) => id));
    for (const { id, remapId, path, isFolder, link } of this.#files) {
      const nearest = isFolder ? ancestorsOf(path).find((each) => usable.has(each)) : undefined;
      const folder = replaced.has(id) ? '/tmp' : (nearest ?? (isInHome({ path }) ? this.#top : undefined));
      names.set(id, `${folder ?? posix.dirname(path)}/${this.#prefix}${replaced.has(id) ? 'usr-' : ''}${id}`);
      if (link === undefined) continue;
      // CRIU removes the link from which it restores, and a later restore of the same checkpoint needs it too.
      names.set(remapId, `${this.#top}/${this.#prefix}${remapId}`);
      await runInHome(this.home, '[ -e "$2" ] || ln -T "$1" "$2"', [link, names.get(remapId)!]);
    }
    const renamed = withNames(table, names);
    if (replaced.size === 0) return renamed;
    this.#giveReplacedToTask();
    return onMount(renamed, replaced, this.images.readOfNamespace('mountpoints'), '/tmp');
  }

  get #replacedGhosts(): string[] {
    return [...new Set(this.#files.filter(isOfHost).map(ghostOf))];
  }

  /** The memory that the host's replaced files take in the task's `/tmp`. */
  get replacedBytes(): number {
    return this.#replacedGhosts.reduce((sum, ghost) => sum + this.images.bytesOf(ghost), 0);
  }

  /** Their owner, the host's root, has no id in the task's user namespace. */
  #giveReplacedToTask(): void {
    const { uid = TASK_UID, gid = TASK_UID } = this.home.account ?? {};
    for (const ghost of this.#replacedGhosts)
      this.images.override(ghost, withOwner(this.images.read(ghost), uid, gid));
  }

  /** After a restore that has failed or was killed. */
  async removeLeftovers(): Promise<void> {
    await runInHome(
      this.home,
      'for path; do rm -df "$path/$0"*; done; exit 0',
      this.touchedFolders,
      this.#prefix,
    );
  }

  /** Once the task runs again, no restore needs the links that the dump has made. */
  async removeLinks(): Promise<void> {
    await runInHome(
      this.home,
      'rm -f "$@"',
      this.#files.flatMap(({ link }) => link ?? []),
    );
  }
}
