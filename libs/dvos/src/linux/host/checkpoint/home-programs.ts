/**
 * The programs, libraries and scripts that a stored task runs from `/home`. Their owner may rebuild or edit them while the task waits,
 * which would not affect a running one. So the checkpoint has copies, as in host-files.ts, and a restore uses those whose file has changed.
 * A script that was written in place is the exception: a running interpreter would read the new text too.
 */
import { TASK_UID } from '@drvs/contracts';
import { z } from 'zod';
import type { CheckpointImages } from './checkpoint-images.js';
import { differenceOf, type SavedFile, statusesInHome, statusesOf } from './file-identity.js';
import { appendFromHome, runInHome } from './home-commands.js';
import type { OpenFile } from './open-files.js';
import type { SavedFiles } from './saved-files.js';
import { ghostHeader, ghostName, namesOf, remappedFiles, withGhosts, withOwner } from './shared-files.js';

const INDEX = 'home-programs.json';
const REMAPS = 'remap-fpath.img';
/** Of one task. Its most recently written files come first, as they are the likeliest to be rebuilt. */
const MAX_BYTES = 128 * 1_048_576;
const MAX_FILES = 64;
/** Above the ids that CRIU and host-files.ts give out. */
const FIRST_GHOST_ID = 1 << 24;

/** These interpreters keep a script open while they run it. bash does so as descriptor 255, whatever its name. */
const SCRIPT_NAME = /\.(sh|bash|[ckz]sh|r|pl)$/i;
const BASH_SCRIPT = /\/fd\/255$/;

const Index = z.array(
  z.object({
    path: z.string(),
    ghostId: z.int(),
    fileIds: z.array(z.int()),
    isScript: z.boolean().optional(),
  }),
);
type Index = z.infer<typeof Index>;

/** `isLocked` is undefined for a mapping, so only descriptors qualify. */
const isScript = ({ path, link, isWritable, isLocked }: OpenFile): boolean =>
  isLocked === false && !isWritable && (SCRIPT_NAME.test(path) || BASH_SCRIPT.test(link));

const indexIn = (images: CheckpointImages): Index => Index.parse(images.readJson(INDEX) ?? []);

/** The paths that a restored task may see as deleted files. */
export const copiedHomePaths = (images: CheckpointImages): string[] =>
  indexIn(images).map(({ path }) => path);

const sizeOf = ({ version }: SavedFile): number => Number.parseInt(version, 10);
const writtenAt = ({ version }: SavedFile): number => Number(version.split('@')[1]);

export class HomeProgramCopies {
  constructor(private readonly saved: SavedFiles) {}

  /**
   * At the source, while the saved task is held. A file that its account cannot read gets no copy.
   * @param claim asks for room; each copy is in the folder twice, loose and packed
   */
  async save(open: readonly OpenFile[], claim: (bytes: number) => boolean): Promise<void> {
    const { images, home, table } = this.saved;
    if (images.readJson(INDEX) !== undefined) return;
    const files = this.#choose(open);
    if (files.length === 0 || !claim(2 * files.reduce((sum, file) => sum + sizeOf(file), 0))) return;
    const remapped = this.#remappedIds;
    const names = [...namesOf(table)].filter(([id]) => !remapped.has(id));
    const paths = files.map(({ path }) => path);
    const modes = await runInHome(
      home,
      'for path; do stat -L -c %a "$path" || echo; done 2>/dev/null',
      paths,
    );
    const { uid = TASK_UID, gid = TASK_UID } = home.account ?? {};
    const index: Index = [];
    const scripts = new Set(open.filter(isScript).map(({ path }) => path));
    for (const [nth, file] of files.entries()) {
      const ghostId = FIRST_GHOST_ID + nth;
      const name = ghostName(ghostId);
      const header = withOwner(ghostHeader(Number.parseInt(modes.split('\n')[nth]!, 8)), uid, gid);
      images.write(name, header);
      await appendFromHome(home, file.path, sizeOf(file), images.pathOf(name));
      const fileIds = names.flatMap(([id, path]) => (path === file.path ? id : []));
      if (images.bytesOf(name) === header.length + sizeOf(file))
        index.push({ path: file.path, ghostId, fileIds, isScript: scripts.has(file.path) });
    }
    const changed = await this.#changed(paths, []);
    images.write(INDEX, JSON.stringify(index.filter(({ path }) => !changed.includes(path))));
  }

  /** At the target: makes CRIU restore the changed files from their copies. A repeated call changes nothing. */
  async useChanged(): Promise<void> {
    const { images } = this.saved;
    const index = indexIn(images);
    const scripts = index.flatMap((each) => (each.isScript ? each.path : []));
    const paths = index.map(({ path }) => path);
    const changed = await this.#changed(paths, scripts);
    const ghosts = index
      .filter(({ path }) => changed.includes(path))
      .flatMap(({ fileIds, ghostId }) => fileIds.map((id) => [id, ghostId] as const));
    if (ghosts.length > 0) images.write(REMAPS, withGhosts(images.read(REMAPS), new Map(ghosts)));
  }

  /** After `useChanged`: the paths that the task sees as deleted files. */
  get usedPaths(): string[] {
    const index = indexIn(this.saved.images);
    if (index.length === 0) return [];
    const remapped = this.#remappedIds;
    return index.flatMap(({ path, fileIds }) => (fileIds.some((id) => remapped.has(id)) ? path : []));
  }

  /** Any other file with a descriptor or a shared mapping is data, whose copy would hide later writes. */
  #choose(open: readonly OpenFile[]): SavedFile[] {
    const data = new Set(
      open.flatMap((use) => (use.isSharedMapping === false || isScript(use) ? [] : use.path)),
    );
    let left = MAX_BYTES;
    return (this.saved.findings?.files ?? [])
      .filter(({ path, version }) => version !== '' && !data.has(path))
      .sort((a, b) => writtenAt(b) - writtenAt(a))
      .filter((file) => {
        const fits = sizeOf(file) <= left;
        if (fits) left -= sizeOf(file);
        return fits;
      })
      .slice(0, MAX_FILES);
  }

  /** Those of the paths that no longer lead to the file as it was saved. @param scripts these count only if they were replaced */
  async #changed(paths: readonly string[], scripts: readonly string[]): Promise<string[]> {
    if (paths.length === 0) return [];
    const { home, homeFolder, findings } = this.saved;
    const hasSameInodes =
      (await statusesOf(home.poolFolder, [homeFolder])).get(homeFolder)?.inode === findings!.homeInode;
    const statuses = await statusesInHome(home, paths);
    return paths.filter((path) => {
      const [file, now] = [findings!.files.find((each) => each.path === path)!, statuses.get(path)];
      return (
        now === undefined ||
        (now.version !== file.version && !scripts.includes(path)) ||
        differenceOf([file], [{ ...now, path }], { hasSameInodes, hasLostLocks: false }) !== undefined
      );
    });
  }

  get #remappedIds(): Set<number> {
    return new Set(remappedFiles(this.saved.table, this.saved.images.read(REMAPS)).map(({ id }) => id));
  }
}
