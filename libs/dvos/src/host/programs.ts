/** The host programs that drivers run: the host's own, those of the agent's package, or fetched when first needed. */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import {
  commandOf,
  fromCondaForge,
  fromDebian,
  isComplete,
  programsFolder,
  reasonOf,
  searched,
} from '@drvs/drvmm-core/host';
import { currentGeneration, packagedCopyOf } from './program-generations.js';
import { readText } from './sysfs.js';
import { compareVersions, TESTED_VERSIONS } from './tested-versions.js';

interface Source {
  /** The package of conda-forge. */
  conda?: string;
  /** The newest release to take from conda-forge, which keeps old ones. */
  condaUpTo?: string;
  /** The package of the host's Debian or Ubuntu release. */
  debian?: string;
  /** The package that has the program in other releases. */
  otherDebian?: string;
  /** The releases of Debian and Ubuntu whose package is too old. */
  tooOldIn?: readonly string[];
  minVersion?: string;
  /** Rejects a build that lacks a feature. */
  isUsable?(path: string): Promise<boolean>;
  /** For a node that has no usable one, unless it is to install `debian`. */
  remedy?: string;
}

const QEMU = {
  minVersion: TESTED_VERSIONS.qemu.from,
  tooOldIn: ['bullseye', 'focal', 'jammy'],
  remedy: 'Install QEMU 7.2 or later (on Debian: qemu-system-x86 and qemu-utils).',
};

const SOURCES = {
  // Time namespaces came with runc 1.2.
  runc: {
    conda: 'runc',
    condaUpTo: TESTED_VERSIONS.runc.to,
    debian: 'runc',
    tooOldIn: ['bullseye', 'bookworm', 'trixie'],
    minVersion: '1.2',
    remedy:
      'Install the package drvs-agent, which has one, or runc 1.2 or later, or micromamba to fetch it with.',
    isUsable: async (path) => (await execute(path, ['features'])).includes('"time"'),
  },
  // drvs-init is linked statically.
  cc: {
    conda: 'gcc',
    remedy: 'Install a C compiler with the static C library (on Debian: gcc and libc6-dev).',
    isUsable: async (path) => (await execute(path, ['-print-file-name=libc.a'])).startsWith('/'),
  },
  ip: { debian: 'iproute2' },
  skopeo: { conda: 'skopeo', debian: 'skopeo' },
  xz: { conda: 'xz', debian: 'xz-utils' },
  gzip: { debian: 'gzip' },
  bzip2: { conda: 'bzip2', debian: 'bzip2' },
  zstd: { conda: 'zstd', debian: 'zstd' },
  unsquashfs: {
    conda: 'squashfs-tools',
    debian: 'squashfs-tools',
    isUsable: async (path) =>
      (await execute('sh', ['-c', '"$0" -help-all 2>&1 || "$0" -help 2>&1 || :', path])).includes(
        '-excludes',
      ),
  },
  bridge: { debian: 'iproute2' },
  tc: { debian: 'iproute2' },
  arping: {
    debian: 'iputils-arping',
    // Another program of that name has other options.
    isUsable: async (path) => (await execute(path, ['-V'])).includes('iputils'),
  },
  conntrack: { debian: 'conntrack' },
  wg: { debian: 'wireguard-tools' },
  nft: { debian: 'nftables' },
  // conda-forge's is built with an outdated libslirp.
  slirp4netns: { debian: 'slirp4netns' },
  'qemu-system-x86_64': { ...QEMU, debian: 'qemu-system-x86' },
  'qemu-storage-daemon': { ...QEMU, debian: 'qemu-utils', otherDebian: 'qemu-system-common' },
  'qemu-img': { ...QEMU, debian: 'qemu-utils' },
  mmdebstrap: { debian: 'mmdebstrap' },
} satisfies Record<string, Source>;
export type ProgramName = keyof typeof SOURCES;

export const sourceOf = (name: ProgramName): Source => SOURCES[name];

const SYSTEM_FOLDERS = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];
const DEFAULT_TIMEOUT_MS = 120_000;
const VERSION_TIMEOUT_MS = 25_000;
const MAX_ERROR_CHARACTERS = 4_000;

/** By name and generation, so that a refresh takes effect in every agent of the host. */
const found = new Map<string, Promise<string>>();

/** @returns its absolute path. @throws DrvsError when the host has none and none can be fetched; the next call tries again. */
export function program(name: ProgramName): Promise<string> {
  const { conda }: Source = SOURCES[name];
  const key = [name, conda && condaFolder(conda), ...debianPackages(name).map(debianFolder)].join();
  let path = found.get(key);
  if (path === undefined) {
    path = findOrFetch(name);
    found.set(key, path);
    path.catch(() => found.delete(key));
  }
  return path;
}

/** Whether a package manager of the host should have a usable one. Runs and fetches nothing. */
export function isFetchable(name: ProgramName): boolean {
  const { conda, debian, tooOldIn = [] }: Source = SOURCES[name];
  if (conda !== undefined && commandOf('micromamba', 'mamba', 'conda') !== undefined) return true;
  const release = /^VERSION_CODENAME="?(\w+)/m.exec(readText('/etc/os-release') ?? '')?.[1] ?? '';
  return debian !== undefined && commandOf('apt-get') !== undefined && !tooOldIn.includes(release);
}

/** The micromamba in PATH, or else that of the agent's package. */
export function micromamba(): string | undefined {
  const packaged = packagedCopyOf('micromamba');
  return commandOf('micromamba') ?? (packaged && join(packaged, 'bin/micromamba'));
}

const condaBase = (conda: string): string => join(programsFolder(), conda);
const debianBase = (debian: string): string => join(programsFolder(), `${debian}-debian`);
const condaFolder = (conda: string): string => currentGeneration(condaBase(conda));
const debianFolder = (debian: string): string => currentGeneration(debianBase(debian));

function debianPackages(name: ProgramName): string[] {
  const { debian, otherDebian }: Source = SOURCES[name];
  return [debian, otherDebian].filter((each) => each !== undefined);
}

function condaSpec(name: ProgramName): string {
  const { conda, condaUpTo }: Source = SOURCES[name];
  return condaUpTo === undefined ? conda! : `${conda}<=${condaUpTo}.999`;
}

export interface InstalledProgram {
  readonly path: string;
  /** Absent for the host's own program. */
  readonly fetched?: {
    /** The folder of its first generation. */
    readonly base: string;
    /** Fetches the latest packages. @returns the program's path */
    fetchInto(folder: string, allowUntested: boolean): Promise<string>;
  };
}

/** What `program` would return, without fetching anything. */
export async function installedProgram(name: ProgramName): Promise<InstalledProgram | undefined> {
  const { conda }: Source = SOURCES[name];
  const path =
    (await usableProgram(name)) ?? candidates(name).find((each) => each.startsWith(programsFolder()));
  if (path === undefined) return undefined;
  const debian = debianPackages(name).find((each) => path.startsWith(debianBase(each)));
  const isDebian = debian !== undefined;
  const isConda =
    conda !== undefined && [condaBase(conda), condaFolder(conda)].some((each) => path.startsWith(each));
  if (!isDebian && !isConda) return { path };
  const fetchInto = async (folder: string, allowUntested: boolean): Promise<string> => {
    // A generation replaces the folder for every program of that package.
    const siblings = (Object.keys(SOURCES) as ProgramName[]).filter((each) =>
      debianPackages(each).includes(debian!),
    );
    if (isDebian) for (const each of siblings) await fetchFromDebian(each, debian, folder);
    else await fromCondaForge(folder, allowUntested ? conda! : condaSpec(name), name, () => {}, micromamba());
    if (!isComplete(folder))
      throw new Error(`the node has no ${isDebian ? 'apt' : 'micromamba'} to fetch it with`);
    return join(folder, isDebian ? '' : 'bin', name);
  };
  return { path, fetched: { base: isDebian ? debianBase(debian) : condaBase(conda!), fetchInto } };
}

/** The copies that the node has, in the order of preference. */
export function candidates(name: ProgramName): string[] {
  const { conda }: Source = SOURCES[name];
  const folders = [...searched(), ...SYSTEM_FOLDERS].filter((folder) => folder.startsWith('/'));
  if (conda && isComplete(condaFolder(conda))) folders.push(join(condaFolder(conda), 'bin'));
  folders.push(...debianPackages(name).map(debianFolder).filter(isComplete));
  return [...new Set(folders)].map((folder) => join(folder, name)).filter((path) => existsSync(path));
}

/** The first copy that is recent enough. Fetches nothing. */
export async function usableProgram(name: ProgramName): Promise<string | undefined> {
  const { isUsable, minVersion }: Source = SOURCES[name];
  const suits = async (path: string): Promise<boolean> =>
    isUsable?.(path) ?? (minVersion === undefined || compareVersions(await versionOf(path), minVersion) >= 0);
  for (const path of candidates(name)) if (await suits(path).catch(() => false)) return path;
  return undefined;
}

async function findOrFetch(name: ProgramName): Promise<string> {
  const { conda }: Source = SOURCES[name];
  const fetches = [
    async () => {},
    async () => conda && fromCondaForge(condaFolder(conda), condaSpec(name), name, () => {}),
    ...debianPackages(name).map((debian) => () => fetchFromDebian(name, debian, debianFolder(debian))),
  ];
  const reasons: string[] = [];
  for (const fetch of fetches) {
    await fetch().catch((error: unknown) => reasons.push(reasonOf(error)));
    const path = await usableProgram(name);
    if (path !== undefined) return path;
  }
  throw new DrvsError(
    'StateConflict',
    msg`this node has no usable ${name}, and could not fetch it (${reasons.join('; ') || msg`no package manager has a recent one`})`,
    { hint: msg`Install a recent ${name} on the node, then try again.` },
  );
}

/** Unpacked packages are not where the dynamic linker looks, so a script beside them starts the program. */
async function fetchFromDebian(name: string, debian: string, target: string): Promise<void> {
  const root = await fromDebian(target, debian, name, () => {});
  if (root === null) return;
  const path = SYSTEM_FOLDERS.map((folder) => join(root, folder, name)).find((file) => existsSync(file));
  if (path === undefined) return;
  const libraries = [join(root, 'usr/lib'), join(root, 'lib')]
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => [folder, ...readdirSync(folder).map((entry) => join(folder, entry))])
    .filter((folder) => /\/lib(\/[^/]+-linux-[^/]+)?$/.test(folder));
  const draft = join(root, `${name}.${process.pid}`);
  const script = `#!/bin/sh\nLD_LIBRARY_PATH='${libraries.join(':')}' exec '${path}' "$@"\n`;
  await writeFile(draft, script, { mode: 0o755 });
  await rename(draft, join(root, name));
}

/** @param args come before `--version` */
export async function versionOf(path: string, ...args: string[]): Promise<string> {
  const output = await execute(path, [...args, '--version'], { timeoutMs: VERSION_TIMEOUT_MS });
  const version = /version:? v?(\d+(?:\.\d+)+)/i.exec(output)?.[1];
  if (version === undefined) throw new Error(`${path} does not print its version`);
  return version;
}

/** Without the agent's settings. */
export const hostEnvironment = (): NodeJS.ProcessEnv => ({
  PATH: [...searched(), ...SYSTEM_FOLDERS].join(':'),
  LC_ALL: 'C',
});

export interface ExecuteOptions {
  input?: string;
  timeoutMs?: number;
  signal?: AbortSignal;
}

/** Runs a program to its end. @returns its standard output. @throws Error with its standard error */
export function execute(
  file: string,
  args: readonly string[],
  options: ExecuteOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(file, args, {
      cwd: '/',
      env: hostEnvironment(),
      timeout: options.timeoutMs ?? DEFAULT_TIMEOUT_MS,
      killSignal: 'SIGKILL',
      signal: options.signal,
    });
    let output = '';
    let errors = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-MAX_ERROR_CHARACTERS);
    });
    // A program that exits without reading its input reports that by its exit code.
    child.stdin.on('error', () => {}).end(options.input);
    child.once('error', reject);
    child.once('close', (code, signalName) => {
      if (code === 0) resolve(output);
      else reject(new Error(`${file} failed (${signalName ?? `exit ${code}`}): ${errors.trim()}`));
    });
  });
}
