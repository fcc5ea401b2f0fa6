/**
 * Keeps a download from replacing a file that has another name. File systems of Windows and macOS ignore case, Unicode
 * normalization or both, and Windows has short aliases such as `REPORT~1.TXT`. No table of those rules is needed: a name is
 * an alias if the file system finds it, but does not list it.
 */
import { lstatSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { Failure } from '../failure.js';
import { localPaths } from './path-rules.js';

export interface Directories {
  /** On macOS a name may be stored decomposed (NFD), as HFS+ always does, and is still the same name. */
  mayDecompose: boolean;
  exists(path: string): boolean;
  list(directory: string): string[];
}

const LOCAL_DIRECTORIES: Directories = {
  mayDecompose: process.platform === 'darwin',
  exists: (path) => lstatSync(path, { throwIfNoEntry: false }) !== undefined,
  list: (directory) => readdirSync(directory),
};

interface Visited {
  /** The names that this download has written, by their folded form. */
  claimed: Map<string, string[]>;
  /** Null if the directory cannot be read. */
  listed?: ReadonlySet<string> | null;
}

const fold = (name: string): string => name.normalize('NFD').toUpperCase();

export class DownloadNames {
  /** The current directory and those above it. A tree arrives depth first, so the others are finished. */
  readonly #visited = new Map<string, Visited>();

  constructor(private readonly directories: Directories = LOCAL_DIRECTORIES) {}

  /** @returns the path to write. @throws Failure InvalidInput, AlreadyExists */
  claim(directory: string, name: string): string {
    const path = localPaths.below(directory, name);
    const visited = this.#enter(resolve(directory));
    const key = fold(name);
    const rivals = (visited.claimed.get(key) ?? []).filter((other) => other !== name);
    if (this.directories.exists(path) && !this.#isOwnName(directory, visited, name, rivals)) {
      const other = rivals[0] ?? [...(visited.listed ?? [])].find((each) => fold(each) === key);
      throw new Failure(
        'AlreadyExists',
        `this file system does not distinguish ${name} from ${other ?? 'the name of another file'}`,
        { hint: 'Copy it alone to a name of your choice, or rename one of the two.' },
      );
    }
    visited.claimed.set(key, [...rivals, name]);
    return path;
  }

  #enter(directory: string): Visited {
    const visited = this.#visited.get(directory) ?? { claimed: new Map() };
    for (const other of this.#visited.keys()) if (!directory.startsWith(other)) this.#visited.delete(other);
    this.#visited.set(directory, visited);
    return visited;
  }

  #isOwnName(directory: string, visited: Visited, name: string, rivals: readonly string[]): boolean {
    const isIn = (listed: ReadonlySet<string>): boolean =>
      rivals.length > 0
        ? [name, ...rivals].every((each) => listed.has(each))
        : listed.has(name) || (this.directories.mayDecompose && listed.has(name.normalize('NFD')));
    if (visited.listed && isIn(visited.listed)) return true;
    visited.listed = valueOr(() => new Set(this.directories.list(directory)), null);
    return visited.listed === null ? rivals.length === 0 : isIn(visited.listed);
  }
}
