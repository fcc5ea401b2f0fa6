/** Resolves paths as a task sees them. Only /home is reachable, whatever links and `..` say. */
import type { BigIntStats } from 'node:fs';
import { DrvsError, msg } from '@drvs/contracts';
import { type Access, Directory, DirectoryStack, systemError, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';

export const HOME = 'home';
/** As in Linux. */
const MAX_LINKS = 40;
const MAX_PATH_BYTES = 4_096;

/** The DRVM's folder in the pool, and the host uid of its programs. */
export interface HomeFolder {
  folder: string;
  owner: number;
  /** With personal accounts: the first of the DRVM's host uids. Backups then keep the owner of each file. */
  firstUid?: number;
  hasSiteAccounts?: boolean;
  /** Only the file server of personal accounts has them. */
  calls?: FileCalls;
  /** The process has a person's ids and a task's umask, and changes only what their shell could. */
  isAsPerson?: boolean;
  /** The kernel's `fs.protected_symlinks`, which applies to a person's shell. */
  protectsLinks?: boolean;
}

export interface LookupOptions {
  /** Follows a link in the last component. */
  follow?: boolean;
  /** Creates the directories above the last component. */
  parents?: boolean;
}

const componentsOf = (path: string): string[] =>
  path.split('/').filter((name) => name !== '' && name !== '.');

export const isTop = (path: string): boolean => path.startsWith('/') && componentsOf(path).length === 0;

/** A name in a directory, which may not exist. */
export class Lookup implements AsyncDisposable {
  name = '';
  stats: BigIntStats | null = null;
  #endsInLink = false;
  readonly #stack: DirectoryStack;

  private constructor(
    private readonly home: HomeFolder,
    private readonly top: Directory,
  ) {
    this.#stack = new DirectoryStack(top);
  }

  static async of(
    home: HomeFolder,
    path: string,
    access: Access,
    options: LookupOptions = {},
  ): Promise<Lookup> {
    if (!path.startsWith('/')) {
      throw new DrvsError('InvalidInput', msg`"${path}" is not an absolute path`, {
        hint: 'Paths inside a DRVM begin with a slash.',
      });
    }
    if (Buffer.byteLength(path) > MAX_PATH_BYTES) throw systemError('ENAMETOOLONG');
    // The DRVM's folder stands for `/`.
    const lookup = new Lookup(home, await Directory.open(home.folder, home.owner, 'read'));
    try {
      await lookup.#resolve(path, home.isAsPerson && access === 'write' ? 'as-is' : access, options);
      return lookup;
    } catch (error) {
      await lookup[Symbol.asyncDispose]();
      throw error;
    }
  }

  get directory(): Directory {
    return this.#stack.top;
  }

  get isHome(): boolean {
    return this.directory === this.top;
  }

  /** The path of `directory`, without links. */
  get parentPath(): string {
    return `/${this.#stack.names.join('/')}`;
  }

  /** The path names a link that was followed, and that leads nowhere. */
  get isDangling(): boolean {
    return this.#endsInLink && this.stats === null;
  }

  get existing(): BigIntStats {
    if (this.stats === null) throw systemError('ENOENT');
    return this.stats;
  }

  createDirectory(name = this.name): Promise<void> {
    return this.home.isAsPerson ? this.directory.makeAsCaller(name) : this.directory.createDirectory(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _top = this.top;
    await this.#stack[Symbol.asyncDispose]();
  }

  async #resolve(path: string, access: Access, { follow, parents }: LookupOptions): Promise<void> {
    const stack = this.#stack;
    const rest = componentsOf(path);
    let links = 0;
    // The number of names at the end of `rest` that come from the path itself, and not from a link.
    let ownNames = rest.length;
    for (let name = rest.shift(); name !== undefined; name = rest.shift()) {
      const isOwnName = rest.length < ownNames;
      if (isOwnName) ownNames--;
      if (name === '..') {
        await stack.pop();
        continue;
      }
      if (this.isHome && name !== HOME) throw outsideHome(path, links > 0);
      const stats = await stack.top.stat(name);
      if (stats?.isSymbolicLink() && (follow || rest.length > 0)) {
        if (++links > MAX_LINKS) throw systemError('ELOOP');
        this.#endsInLink ||= rest.length === 0;
        if (rest.length === 0 && this.home.protectsLinks && isUntrusted(stats, stack.top))
          throw systemError('EACCES');
        const target = await stack.top.target(name);
        if (target.startsWith('/')) await stack.moveTo([], access);
        rest.unshift(...componentsOf(target));
      } else if (rest.length === 0) {
        Object.assign(this, { name, stats });
        return;
      } else {
        if (stats === null && parents && !this.isHome && (isOwnName || !this.home.isAsPerson))
          await this.createDirectory(name).catch(unless('EEXIST'));
        await stack.push(name, access);
      }
    }
    // It ended in `..`, or in a link to `.`.
    if (this.isHome) throw outsideHome(path, links > 0);
    Object.assign(this, { name: stack.names.at(-1), stats: stack.top.inode.stats });
    await stack.pop();
  }
}

/** A third person's link in a sticky directory to which all may write. */
const isUntrusted = (link: BigIntStats, { inode: { stats } }: Directory): boolean =>
  (stats.mode & 0o1002n) === 0o1002n && link.uid !== stats.uid && Number(link.uid) !== process.geteuid?.();

export const OUTSIDE_HOME = 'outside-home';

function outsideHome(path: string, isByLink: boolean): DrvsError {
  return new DrvsError('InvalidInput', msg`${path} ${isByLink ? 'leads' : 'is'} outside /home`, {
    hint: 'Use a path in /home. The rest of a linux DRVM is its read-only image, or belongs to one task.',
    details: { reason: OUTSIDE_HOME },
  });
}
