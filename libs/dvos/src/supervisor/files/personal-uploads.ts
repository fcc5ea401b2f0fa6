/**
 * Writes a person's files with the result of `cp` in their shell, but changes nothing until the new content is complete.
 *
 * The content collects in a draft that only the person can open. The kernel decides the rest: the person must be able to
 * open the target for writing, or to create it. If the draft can become exactly like the target, it replaces it atomically.
 * Otherwise, as for a colleague's file, a hard link or a file in a read-only folder, its bytes are written into the target.
 */
import { randomUUID } from 'node:crypto';
import { rename, unlink } from 'node:fs/promises';
import { capabilitiesOf, DrvsError, msg, SHARED_FOLDER, type UploadTarget } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { actingAs, type HostIds } from './acting-as.js';
import { codeOf, type Directory, type Inode, modeOf, systemError, unless } from './directory.js';
import { type FileCalls, PARTLY_WRITTEN } from './file-calls.js';
import { type HomeFolder, Lookup } from './lookup.js';
import { writeInBatch } from './piece-batches.js';
import type { PoolAccess } from './pool-access.js';

const { uploadFolder } = capabilitiesOf('linux');
/** The sticky bit lets the supervisor remove an abandoned draft from the upload folder. */
const DRAFT_MODE = 0o1600;

/** The writes in place, by device and inode. Two at once would mix their bytes. */
const overwrites = new KeyedQueue();

export class PersonalUploads {
  constructor(
    readonly home: HomeFolder,
    private readonly ids: HostIds,
    private readonly access: PoolAccess,
    private readonly calls: FileCalls,
  ) {}

  /** The first piece is refused if the target could not be written. @param draft a name that nobody can guess */
  write(
    draft: string,
    target: UploadTarget,
    { offset, parents }: { offset: number; parents?: boolean },
    bytes: Uint8Array,
  ): Promise<{ size: number }> {
    return writeInBatch(`${this.ids.uid} ${draft}`, offset, bytes, (write) =>
      this.turn(async () => {
        await using held = new AsyncDisposableStack();
        // Later pieces need the target only where it decides the draft's folder.
        const found =
          (offset === 0 || this.home.hasSiteAccounts) && held.use(await this.#find(target.path, parents));
        if (found && offset === 0) await this.#holdTarget(held, found, target);
        const folder = await (found ? this.#draftFolder(held, found) : this.#uploadFolder(held));
        const isNew = offset === 0 && (await folder.stat(draft)) === null;
        await using file = await (isNew
          ? folder.createAsCaller(draft, DRAFT_MODE)
          : held.use(await folder.hold(draft)).open('write'));
        await write(file);
        return { size: (await file.stat()).size };
      }),
    );
  }

  discard(draft: string, path: string): Promise<void> {
    return this.turn(async () => {
      await using held = new AsyncDisposableStack();
      const folder = await this.#draftFolder(held, held.use(await this.#find(path)));
      await unlink(folder.pathOf(draft));
    });
  }

  commit(draft: string, target: UploadTarget): Promise<void> {
    return this.holding(async (held) => {
      const { found, folder, content, file, name, isRenamed } = await this.turn(async () => {
        const found = held.use(await this.#find(target.path));
        const folder = await this.#draftFolder(held, found);
        const content = held.use(await folder.hold(draft));
        const { file, name } = await this.#holdTarget(held, found, target);
        // A crash, or a full pool that is noticed late, must not leave neither version.
        if (found.stats !== null) await held.use(await content.open('read')).datasync();
        // Neither the former nor the new content may be open to more people than its own mode allows.
        if (this.#changesMode(file, target)) await file.setMode((modeOf(file.stats) & target.mode) | 0o200);
        const move = (): Promise<void> => rename(folder.pathOf(draft), found.directory.pathOf(name));
        return { found, folder, content, file, name, isRenamed: await this.#replace(content, file, move) };
      });
      // A large file takes long, so this does not hold up other people's turns.
      if (!isRenamed)
        await this.#overwrite(content, file).catch(async (error: unknown) => {
          if (codeOf(error) !== PARTLY_WRITTEN || found.stats === null) throw error;
          const kept = `${draft}.new`;
          await this.turn(() => rename(folder.pathOf(draft), folder.pathOf(kept)));
          throw partlyWritten(
            target.path,
            `${folder === found.directory ? found.parentPath : uploadFolder}/${kept}`,
          );
        });
      await this.turn(async () => {
        if (this.#changesMode(file, target)) await (isRenamed ? content : file).setMode(target.mode);
        if (name !== found.name)
          await rename(found.directory.pathOf(name), found.directory.pathOf(found.name));
        if (!isRenamed) await unlink(folder.pathOf(draft)).catch(unless('ENOENT'));
      });
    });
  }

  /** For files that stay open between turns. They are released in a turn too, also after the pool has hung. */
  async holding(work: (held: AsyncDisposableStack) => Promise<void>): Promise<void> {
    const held = new AsyncDisposableStack();
    try {
      await work(held);
    } finally {
      const release = (): Promise<void> => held.disposeAsync();
      await this.turn(release).catch(() => this.access.cleanUp(() => actingAs(this.ids, release)));
    }
  }

  /** Runs `work` with the person's ids. Other people's work may run between two turns. */
  turn<T>(work: () => Promise<T>): Promise<T> {
    return this.access.run('files', () => actingAs(this.ids, work));
  }

  owns({ stats }: Inode): boolean {
    return Number(stats.uid) === this.ids.uid;
  }

  /** Like `cp`, it follows a link unless that leads nowhere. */
  async #find(path: string, parents?: boolean): Promise<Lookup> {
    const found = await Lookup.of(this.home, path, 'write', { follow: true, parents });
    if (!found.isDangling) return found;
    await found[Symbol.asyncDispose]();
    throw new DrvsError('InvalidInput', msg`${path} is a symbolic link to a file that does not exist`, {
      hint: 'Remove it, or copy to another place.',
    });
  }

  /** In the upload folder, no colleague can see or exchange a draft. A site's home is another file system. */
  async #draftFolder(held: AsyncDisposableStack, found: Lookup): Promise<Directory> {
    const isInPool = !this.home.hasSiteAccounts || `${found.parentPath}/`.startsWith(`${SHARED_FOLDER}/`);
    const { stats } = found.directory.inode;
    const isOnlyWriter = this.owns(found.directory.inode) && (modeOf(stats) & 0o222) === 0o200;
    return !isInPool && isOnlyWriter ? found.directory : this.#uploadFolder(held);
  }

  async #uploadFolder(held: AsyncDisposableStack): Promise<Directory> {
    const uploads = held.use(await Lookup.of(this.home, uploadFolder, 'write'));
    return held.use(await uploads.directory.enter(uploads.name, 'as-is'));
  }

  /** A target that does not exist is created empty under a temporary name, so that it inherits from its folder. */
  async #holdTarget(
    held: AsyncDisposableStack,
    { directory, name, stats }: Lookup,
    target: UploadTarget,
  ): Promise<{ file: Inode; name: string }> {
    if (stats === null) {
      const temporary = temporaryName();
      await (await directory.createAsCaller(temporary, creationModeOf(target))).close();
      held.defer(async () => void (await unlink(directory.pathOf(temporary)).catch(unless('ENOENT'))));
      const file = held.use(await directory.hold(temporary));
      if (!file.stats.isFile() || file.stats.size > 0n || !this.owns(file)) throw systemError('EEXIST');
      return { file, name: temporary };
    }
    const file = held.use(await directory.hold(name));
    await (await file.open('as-is')).close();
    if (this.#changesMode(file, target) && !this.owns(file)) throw systemError('EPERM');
    return { file, name };
  }

  #changesMode({ stats }: Inode, { mode, modes }: UploadTarget): boolean {
    return modes === 'exact' && modeOf(stats) !== (mode & 0o1777);
  }

  /** @returns false if `file` must be written in place, for which it is then prepared */
  async #replace(draft: Inode, file: Inode, move: () => Promise<void>): Promise<boolean> {
    const isRenamed =
      this.owns(file) &&
      file.stats.nlink === 1n &&
      (await this.calls
        .takeAttributes(this.ids, draft, file)
        .then(move)
        .catch(unless('EACCES', 'EPERM', 'EXDEV', 'ENOTSUP', 'ENODATA', 'EINVAL'))) !== null;
    // A new file may be read-only.
    if (!isRenamed) await file.permit(0o200);
    return isRenamed;
  }

  #overwrite(draft: Inode, file: Inode): Promise<void> {
    const key = `${file.stats.dev}:${file.stats.ino}`;
    return overwrites.run(key, () => this.calls.overwrite(this.ids, draft, file));
  }
}

export const temporaryName = (): string => `.${randomUUID()}.part`;

/** The mode of a new file, before the umask or a default ACL narrows it. */
export const creationModeOf = ({ mode, modes }: UploadTarget): number =>
  modes === 'default' ? 0o666 : mode & 0o777;

const partlyWritten = (path: string, kept: string): DrvsError =>
  new DrvsError('StateConflict', msg`the storage failed while ${path} was written, so it is incomplete`, {
    hint: msg`Its complete new content is in ${kept}. Copy that file over it, and then remove it.`,
  });
