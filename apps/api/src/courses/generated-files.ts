/**
 * Tells what tools have generated in a work folder from the student's own files. A name is never enough: each rule needs
 * the tool's own marker, manifest or file format. When in doubt, a file is the student's.
 */
import { posix } from 'node:path';
import { DrvsError, type TreeEntry } from '@drvs/contracts';
import { z } from 'zod';
import { type Call, contentOf } from './drvm-visits.js';

const MAX_MANIFEST_BYTES = 32 * 1_048_576;
/** Of one work folder. Past it, the files of further packages count as the student's. */
const MAX_INSTALLED_PATHS = 200_000;
const MAX_TAG_BYTES = 4_096;
/** https://bford.info/cachedir/ */
const CACHE_SIGNATURE = 'Signature: 8a477f597d28d172789f06886806bc55';
/** Folders, with the entries of which their tool creates at least one. */
const MARKED_FOLDERS: readonly [RegExp, readonly string[]][] = [
  [/\/node_modules$/, ['.package-lock.json', '.modules.yaml', '.yarn-integrity', '.yarn-state.yml']],
  [/\/\.Rproj\.user$/, ['shared']],
  [/\/renv\/library$/, ['../activate.R']],
];
/** Where tools keep their data in the home itself. */
const HOME_FOLDERS =
  /^\/home\/(\.(cache|conda|mamba|npm|vscode-server)|\.local\/(share\/(code-server|jupyter|Trash)|lib\/python[\d.]+\/site-packages))$/;
const CACHE_FOLDERS = /\/(__pycache__|\.ipynb_checkpoints)$/;
const CACHE_FILES = /\/(__pycache__\/[^/]+\.pyc|\.ipynb_checkpoints\/[^/]+-checkpoint(\.[^/.]+)?)$/;
const PYTHON_LIBRARY = /^(python|pypy)[\d.]+t?$/;
/** What venv, virtualenv and uv create beside pyvenv.cfg. */
const VENV_FILES =
  /^(pyvenv\.cfg|CACHEDIR\.TAG|bin\/((python|pypy)[\d.]*t?|𝜋thon|activate(\.(bat|csh|fish|nu|ps1|xsh)|_this\.py)?|Activate\.ps1|(deactivate|pydoc)\.bat))$/u;
const VENV_FOLDERS = /^(bin|lib|lib64|include|(lib|lib64|include)\/(python|pypy)[\d.]+t?)$/;
const CondaRecord = z.object({ files: z.array(z.string()) });

/** `tree`: leave it out with all below it. `entry`: leave it out, and decide on each entry below it. */
type Verdict = 'tree' | 'entry' | 'own';
/** Whether a folder has an entry of this name. */
export type Has = (name: string) => Promise<boolean>;

/** All paths are absolute. Call `enter` for the work folder, and then `judge` for its entries, each folder before its contents. */
export class GeneratedFiles {
  readonly #venvs: string[] = [];
  readonly #trees = new Set<string>();
  /** By path, what a package manager has installed, with a file's size if the manifest has it. */
  readonly #installed = new Map<string, number | undefined>();

  constructor(private readonly call: Call) {}

  /** Reads the manifests if the folder is an environment, which may hold work too. @returns whether it is one */
  async enter(folder: string, has: Has): Promise<boolean> {
    const isVenv = await has('pyvenv.cfg');
    if (isVenv) await this.#readVenv(folder);
    return ((await has('conda-meta')) && (await this.#readConda(folder))) || isVenv;
  }

  async judge(path: string, { kind, size }: TreeEntry, has: Has): Promise<Verdict> {
    const isInstalled =
      this.#installed.has(path) && (kind !== 'file' || (this.#installed.get(path) ?? size) === size);
    const inVenvs = this.#venvs.flatMap((root) =>
      path.startsWith(`${root}/`) ? path.slice(root.length + 1) : [],
    );
    if (kind !== 'directory') {
      const isOfVenv = inVenvs.some(
        (name) => VENV_FILES.test(name) || (name === 'lib64' && kind === 'symlink'),
      );
      return isInstalled || isOfVenv || CACHE_FILES.test(path) ? 'entry' : 'own';
    }
    if (this.#trees.has(path) || HOME_FOLDERS.test(path)) return 'tree';
    if (isInstalled || CACHE_FOLDERS.test(path) || inVenvs.some((name) => VENV_FOLDERS.test(name)))
      return 'entry';
    if (await this.enter(path, has)) return 'entry';
    return (await this.#isCache(path, has)) ? 'tree' : 'own';
  }

  async #isCache(folder: string, has: Has): Promise<boolean> {
    for (const marker of MARKED_FOLDERS.find(([name]) => name.test(folder))?.[1] ?? [])
      if (await has(marker)) return true;
    return (
      (await has('CACHEDIR.TAG')) &&
      (await this.#read(`${folder}/CACHEDIR.TAG`, MAX_TAG_BYTES)).startsWith(CACHE_SIGNATURE)
    );
  }

  /** A package's RECORD names the scripts and data that it has put outside site-packages. */
  async #readVenv(root: string): Promise<void> {
    this.#venvs.push(root);
    for (const packages of await this.#sitePackagesOf(root)) {
      this.#trees.add(packages);
      for (const name of (await this.#list(packages)).filter((each) => each.endsWith('.dist-info'))) {
        const record = await this.#read(`${packages}/${name}/RECORD`, MAX_MANIFEST_BYTES);
        for (const [, file, size] of record.matchAll(/^"?(\.\.\/.+?)"?,[^,\n]*,(\d*)\r?$/gm))
          this.#addInstalled(root, posix.join(packages, file!), size ? Number(size) : undefined);
      }
    }
  }

  async #readConda(root: string): Promise<boolean> {
    const meta = `${root}/conda-meta`;
    const names = await this.#list(meta);
    if (!names.includes('history')) return false;
    this.#trees.add(meta);
    for (const name of names.filter((each) => each.endsWith('.json'))) {
      const text = await this.#read(`${meta}/${name}`, MAX_MANIFEST_BYTES);
      for (const file of condaFilesOf(text)) {
        // Python's and R's libraries have most of the files, and are skipped without being listed.
        const library = /^lib\/((python|pypy)[\d.]+t?|R)(?=\/)/.exec(file)?.[0];
        if (library) this.#trees.add(`${root}/${library}`);
        else this.#addInstalled(root, posix.join(root, file));
      }
    }
    return true;
  }

  /** With its folders, so that they do not appear as empty ones. */
  #addInstalled(root: string, file: string, size?: number): void {
    if (this.#installed.size >= MAX_INSTALLED_PATHS || !file.startsWith(`${root}/`)) return;
    this.#installed.set(file, size);
    for (let folder = posix.dirname(file); folder.length > root.length + 1; folder = posix.dirname(folder))
      this.#installed.set(folder, undefined);
  }

  async #sitePackagesOf(root: string): Promise<string[]> {
    const found: string[] = [];
    for (const lib of [`${root}/lib`, `${root}/lib64`])
      for (const name of await this.#list(lib))
        if (PYTHON_LIBRARY.test(name)) found.push(`${lib}/${name}/site-packages`);
    return found;
  }

  async #list(folder: string): Promise<string[]> {
    const reply = await this.call('file.list', { path: folder }).catch(unlessUnreachable);
    return reply?.result.map(({ path }) => posix.basename(path)) ?? [];
  }

  async #read(path: string, maxBytes: number): Promise<string> {
    return (await contentOf(this.call, path, maxBytes).catch(unlessUnreachable))?.toString() ?? '';
  }
}

/** A damaged record accounts for no file. */
function condaFilesOf(record: string): string[] {
  try {
    return CondaRecord.parse(JSON.parse(record)).files;
  } catch {
    return [];
  }
}

/** A marker that is missing or unreadable proves nothing. A DRVM that does not respond fails the copy. */
function unlessUnreachable(error: unknown): null {
  if (
    ['NodeUnreachable', 'ContainerUnreachable', 'Timeout', 'Cancelled'].includes(DrvsError.from(error).code)
  )
    throw error;
  return null;
}
