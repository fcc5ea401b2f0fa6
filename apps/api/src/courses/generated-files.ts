/**
 * Tells what tools have generated in a work folder from the student's own files. To be in a tool's folder is not enough:
 * a file needs the tool's record, or a name that only the tool gives. When in doubt, a file is the student's.
 */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { TreeEntry } from '@drvs/contracts';
import type { Call } from './drvm-visits.js';
import { type InstalledFile, ToolRecords } from './tool-records.js';

/** Of one work folder. Past it, the files of further packages count as the student's. */
const MAX_INSTALLED_FILES = 200_000;
const MAX_TAG_BYTES = 4_096;
/** The files of a JavaScript package are unpacked within this time of its package.json. */
const UNPACKED_WITHIN_MS = 30_000;
/** https://bford.info/cachedir/ */
const CACHE_SIGNATURE = 'Signature: 8a477f597d28d172789f06886806bc55';
/** What Cargo, pytest, mypy and Ruff create in a folder with that signature. */
const TAGGED_FILES = [
  /^(CACHEDIR\.TAG|\.gitignore|\.rustc_info\.json)$/,
  /\/(\.cargo-lock$|(deps|build|examples|\.fingerprint)\/[^/]+-[0-9a-f]{16}\b|incremental\/[^/]+\/s-)/,
  /^v\/cache\/(lastfailed|nodeids|stepwise)$/,
  /^[\d.]+\/(\d+|.+\.(data|meta)\.(json|ff))$/,
];
const NODE_STATE_FILES = ['.package-lock.json', '.modules.yaml', '.yarn-integrity', '.yarn-state.yml'];
const NODE_PACKAGE = /^.*\/node_modules\/(@[^/]+\/)?[^/]+(?=\/)/;
/** The folders of tools in the home itself. */
const HOME_FOLDERS = /^\/home\/\.(cache|conda|local|mamba|npm|vscode-server)$/;
/** The stores in those, which only their tools write. */
const HOME_STORES = [
  /^\/home\/\.cache\/(pip\/(http|http-v2|selfcheck|wheels)|uv\/[a-z-]+-v\d+)$/,
  /^\/home\/\.((conda|mamba)\/pkgs|npm\/_(cacache|logs|npx)|vscode-server\/(bin|cli|data|extensions))$/,
  /^\/home\/\.local\/share\/(code-server|jupyter\/runtime|Trash)$/,
];
const CACHE_FOLDERS = /\/(__pycache__|\.ipynb_checkpoints)$/;
const CACHE_FILES = /\/(__pycache__\/[^/]+\.pyc|\.ipynb_checkpoints\/[^/]+-checkpoint(\.[^/.]+)?)$/;
/** What venv, virtualenv and uv create beside pyvenv.cfg. */
const VENV_FILES =
  /^(pyvenv\.cfg|CACHEDIR\.TAG|bin\/((python|pypy)[\d.]*t?|𝜋thon|activate(\.(bat|csh|fish|nu|ps1|xsh)|_this\.py)?|Activate\.ps1|(deactivate|pydoc)\.bat)|lib\/[^/]+\/site-packages\/_virtualenv\.(py|pth))$/u;
const VENV_FOLDERS = /^(bin|lib|lib64|include|(lib|lib64|include)\/(python|pypy)[\d.]+t?)$/;

/**
 * `tree`: leave it out with all below it. `entry`: leave it out, and decide on each entry below it.
 * `doubtful`: it is in a tool's folder, and nothing shows that the tool has generated it.
 */
type Verdict = 'tree' | 'entry' | 'doubtful' | 'own';
/** Whether a folder has an entry of this name. */
export type Has = (name: string) => Promise<boolean>;
/** Whether the tool has generated a file or link in its folder. @param name relative to that folder */
type Rule = (name: string, entry: TreeEntry) => boolean | Promise<boolean>;

const NO_RULE: Rule = () => false;

/** All paths are absolute. Call `enter` for the work folder, and then `judge` for its entries, each folder before its contents. */
export class GeneratedFiles {
  readonly #records: ToolRecords;
  readonly #venvs: string[] = [];
  readonly #toolFolders = new Map<string, Rule>();
  readonly #installed = new Map<string, InstalledFile>();
  /** They must not appear as empty ones. */
  readonly #installedFolders = new Set<string>();

  constructor(call: Call) {
    this.#records = new ToolRecords(call);
  }

  /** Reads the records if the folder is an environment, which may hold work too. @returns whether it is one */
  async enter(folder: string, has: Has): Promise<boolean> {
    const isVenv = await has('pyvenv.cfg');
    const isConda = (await has('conda-meta')) && (await has('conda-meta/history'));
    if (!isVenv && !isConda && folder !== '/home/.local') return false;
    if (isVenv) this.#venvs.push(folder);
    for (const packages of await this.#records.sitePackagesOf(folder)) {
      this.#toolFolders.set(packages, NO_RULE);
      await this.#addInstalled(folder, this.#records.ofPip(packages));
    }
    if (!isConda) return true;
    this.#toolFolders.set(`${folder}/conda-meta`, (name) => name === 'history');
    this.#toolFolders.set(`${folder}/lib/R`, NO_RULE);
    // Last, as its record is the later one for a Python package that has both.
    await this.#addInstalled(folder, this.#records.ofConda(folder));
    return true;
  }

  /** @param inline the content of a small file */
  async judge(path: string, entry: TreeEntry, inline: Uint8Array | null, has: Has): Promise<Verdict> {
    const inVenvs = this.#venvs.flatMap((root) =>
      path.startsWith(`${root}/`) ? path.slice(root.length + 1) : [],
    );
    if (entry.kind === 'directory') {
      if (HOME_STORES.some((store) => store.test(path))) return 'tree';
      if (this.#installedFolders.has(path) || CACHE_FOLDERS.test(path)) return 'entry';
      if (inVenvs.some((name) => VENV_FOLDERS.test(name))) return 'entry';
      const isEnvironment = await this.enter(path, has);
      const rule = HOME_FOLDERS.test(path) ? NO_RULE : !isEnvironment && (await this.#ruleOf(path, has));
      if (rule) this.#toolFolders.set(path, rule);
      return isEnvironment || this.#toolFolderOf(path) ? 'entry' : 'own';
    }
    const isOfVenv = inVenvs.some(
      (name) => VENV_FILES.test(name) || (name === 'lib64' && entry.kind === 'symlink'),
    );
    if (isOfVenv || CACHE_FILES.test(path) || (await this.#isAsInstalled(path, entry, inline)))
      return 'entry';
    const folder = this.#toolFolderOf(posix.dirname(path));
    if (folder === undefined) return 'own';
    return (await this.#toolFolders.get(folder)!(path.slice(folder.length + 1), entry))
      ? 'entry'
      : 'doubtful';
  }

  #toolFolderOf(path: string): string | undefined {
    if (this.#toolFolders.has(path)) return path;
    return path === '/' ? undefined : this.#toolFolderOf(posix.dirname(path));
  }

  async #isAsInstalled(path: string, entry: TreeEntry, inline: Uint8Array | null): Promise<boolean> {
    const installed = this.#installed.get(path);
    if (installed === undefined || entry.kind !== 'file') return installed !== undefined;
    if ((installed.size ?? entry.size) !== entry.size) return false;
    if (Math.floor(entry.modifiedMs) <= installed.recordedMs) return true;
    const content = installed.sha256 && (inline ?? (await this.#records.content(path)));
    return !!content && createHash('sha256').update(content).digest('hex') === installed.sha256;
  }

  async #ruleOf(folder: string, has: Has): Promise<Rule | undefined> {
    if (folder.endsWith('/node_modules'))
      for (const name of NODE_STATE_FILES) if (await has(name)) return this.#nodeRule(folder, name);
    // renv links each package to its cache.
    if (folder.endsWith('/renv/library') && (await has('../activate.R')))
      return (_, { kind }) => kind === 'symlink';
    if (folder.endsWith('/.Rproj.user')) return NO_RULE;
    const tag =
      (await has('CACHEDIR.TAG')) && (await this.#records.text(`${folder}/CACHEDIR.TAG`, MAX_TAG_BYTES));
    if (!tag || !tag.startsWith(CACHE_SIGNATURE)) return undefined;
    const isPytest = folder.endsWith('/.pytest_cache');
    return (name) => TAGGED_FILES.some((file) => file.test(name)) || (isPytest && name === 'README.md');
  }

  /** These tools record packages and not their files, so a file must have been unpacked with its package. */
  async #nodeRule(folder: string, stateFile: string): Promise<Rule> {
    const recordedMs = await this.#records.modifiedMsOf(`${folder}/${stateFile}`);
    const listed = stateFile === '.package-lock.json' ? await this.#records.ofNpm(folder) : undefined;
    const unpackedMs = new Map<string, number>();
    return async (name, { kind, modifiedMs }) => {
      if (name === stateFile || (kind === 'symlink' && /(^|\/)\.bin\//.test(name))) return true;
      if (!(Math.floor(modifiedMs) <= recordedMs)) return false;
      if (kind === 'symlink') return true;
      const owner = NODE_PACKAGE.exec(`${folder}/${name}`)?.[0];
      if (owner === undefined || listed?.has(owner) === false) return false;
      if (!unpackedMs.has(owner))
        unpackedMs.set(owner, await this.#records.modifiedMsOf(`${owner}/package.json`));
      return Math.abs(modifiedMs - unpackedMs.get(owner)!) <= UNPACKED_WITHIN_MS;
    };
  }

  async #addInstalled(root: string, files: AsyncIterable<InstalledFile>): Promise<void> {
    for await (const file of files) {
      if (this.#installed.size >= MAX_INSTALLED_FILES) return;
      if (!file.path.startsWith(`${root}/`)) continue;
      this.#installed.set(file.path, file);
      for (
        let folder = posix.dirname(file.path);
        folder.length > root.length + 1;
        folder = posix.dirname(folder)
      )
        this.#installedFolders.add(folder);
    }
  }
}
