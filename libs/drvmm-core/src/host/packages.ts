/** Installs programs that the machine lacks into a folder of ours, without root and without changing the system. */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { awaitFileLock, type Lock, takeLock } from './lock.js';

const execute = promisify(execFile);
const OTHER_INSTALL_POLL_MS = 200;
const INSTALL_WITHIN_MS = 10 * 60_000;
/** Written last: an installation without it was stopped in the middle. */
const STAMP = '.complete';

const PACKAGE_LIST = '.packages';

export const isComplete = (target: string): boolean => existsSync(join(target, STAMP));

/** Names the exact builds that `fromDebian` or `fromCondaForge` installed. Undefined if an earlier release did not record them. */
export async function installedPackages(target: string): Promise<string | undefined> {
  const [debian, conda] = [join(target, PACKAGE_LIST), join(target, 'conda-meta')];
  if (existsSync(conda)) return (await readdir(conda)).sort().join('\n');
  return existsSync(debian) ? readFile(debian, 'utf8') : undefined;
}

/** Where programs are installed that the machine did not have: one place for all checkouts. */
export function programsFolder(): string {
  if (process.getuid?.() === 0) return '/var/lib/drvs/programs';
  return join(process.env.XDG_DATA_HOME || join(homedir(), '.local/share'), 'drvs/programs');
}

const DOWNLOAD_VARIABLE =
  /^((https?|no|all)_proxy|SSL_CERT_(FILE|DIR)|(CURL|REQUESTS)_CA_BUNDLE|MAMBA_(CHANNEL_ALIAS|SSL_VERIFY))$/i;

/** The settings by which installers reach their packages: a proxy, a mirror, and the authorities of these. */
export const downloadVariables = (env: Readonly<NodeJS.ProcessEnv>): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(env).filter(([name]) => DOWNLOAD_VARIABLE.test(name)));

/** What it writes can be read by all, whatever we keep to ourselves. */
const run = (command: string, args: readonly string[]) =>
  execute('/bin/sh', ['-c', 'umask 022; exec "$@"', 'sh', command, ...args], {
    maxBuffer: 16 << 20,
    timeout: INSTALL_WITHIN_MS,
  });

export const searched = (): string[] => (process.env.PATH ?? '').split(delimiter);

/** The first of these commands that there is. */
export const commandOf = (...names: string[]): string | undefined =>
  names.flatMap((name) => searched().map((folder) => join(folder, name))).find((path) => existsSync(path));

export const reasonOf = (error: unknown): string => {
  const { stderr, message } = error as Error & { stderr?: string };
  return (stderr?.trim() || message).split('\n').at(-1)!.trim();
};

/** Does `install` once, however many ask for it at a time, and again when it was stopped in the middle. */
export async function installOnce(target: string, install: () => Promise<void>): Promise<void> {
  const stamp = join(target, STAMP);
  while (!existsSync(stamp)) {
    const lock = await takeLock('install', target);
    if (lock === null) {
      await sleep(OTHER_INSTALL_POLL_MS);
      continue;
    }
    let fileLock: Lock | undefined;
    try {
      await mkdir(dirname(target), { recursive: true });
      // Agents in network namespaces of their own share the folder, but not the first lock.
      const flock = commandOf('flock');
      if (flock) fileLock = await awaitFileLock(join(dirname(target), `.${basename(target)}.lock`), flock);
      if (!existsSync(stamp)) await installAnew(target, install);
    } finally {
      await fileLock?.release();
      await lock.release();
    }
  }
}

async function installAnew(target: string, install: () => Promise<void>): Promise<void> {
  try {
    await rm(target, { recursive: true, force: true });
    await install();
    // The server runs as a user of its own when we are root.
    for (const path of [target, dirname(target), dirname(dirname(target))]) {
      if (process.getuid?.() === 0) await chmod(path, 0o755);
    }
    await writeFile(join(target, STAMP), '');
  } catch (error) {
    await rm(target, { recursive: true, force: true });
    throw error;
  }
}

/** Null without a program that installs packages of conda. */
export async function fromCondaForge(
  target: string,
  name: string,
  title: string,
  log: (text: string) => void,
  installer = commandOf('micromamba', 'mamba', 'conda'),
): Promise<string | null> {
  // Its programs know their folder: it cannot be made elsewhere and moved.
  if (installer === undefined) return null;
  await installOnce(target, async () => {
    log(`installing ${title} from conda-forge (${basename(installer)})`);
    const packages = ['--override-channels', '-c', 'conda-forge', name];
    await run(installer, ['create', '--yes', '--quiet', '-p', target, ...packages]);
  });
  return target;
}

/**
 * Fetches the packages that an installation would, with lists and an archive of our own, and unpacks them. Null where
 * there is no apt.
 * @param suite another release of Debian than the host's; the package then comes with all its libraries
 */
export async function fromDebian(
  target: string,
  name: string,
  title: string,
  log: (text: string) => void,
  suite?: string,
): Promise<string | null> {
  if (commandOf('apt-get') === undefined) return null;
  await installOnce(target, async () => {
    log(`fetching ${title} from the packages of this system`);
    const part = `${target}.part`;
    const archive = join(part, 'archive');
    await rm(part, { recursive: true, force: true });
    await mkdir(join(part, 'lists/partial'), { recursive: true });
    await mkdir(join(archive, 'partial'), { recursive: true });
    const settings = [
      ...(suite === undefined ? [] : await settingsOfSuite(suite, part)),
      `Dir::State::lists=${join(part, 'lists')}`,
      `Dir::Cache=${part}`,
      `Dir::Cache::archives=${archive}`,
      'Debug::NoLocking=1',
      ...(process.getuid?.() === 0 ? ['APT::Sandbox::User=root'] : []),
    ].flatMap((setting) => ['-o', setting]);
    try {
      await run('apt-get', [...settings, '-qq', 'update']);
      const only = ['--no-install-recommends', '--download-only'];
      await run('apt-get', [...settings, '-qq', '-y', ...only, 'install', name]);
      const files = (await readdir(archive)).filter((name) => name.endsWith('.deb'));
      for (const file of files) await run('dpkg-deb', ['-x', join(archive, file), join(part, 'root')]);
      await rename(join(part, 'root'), target);
      await writeFile(join(target, PACKAGE_LIST), files.sort().join('\n'));
    } finally {
      await rm(part, { recursive: true, force: true });
    }
  });
  return target;
}

/** Points apt at another suite on the host's own Debian mirror, as if nothing were installed. */
async function settingsOfSuite(suite: string, folder: string): Promise<string[]> {
  const mirror = await debianMirror();
  const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';
  await writeFile(join(folder, 'sources.list'), `deb [signed-by=${keyring}] ${mirror} ${suite} main\n`);
  await writeFile(join(folder, 'status'), '');
  await mkdir(join(folder, 'empty'));
  return [
    `Dir::State::status=${join(folder, 'status')}`,
    `Dir::Etc::sourcelist=${join(folder, 'sources.list')}`,
    `Dir::Etc::sourceparts=${join(folder, 'empty')}`,
  ];
}

export async function debianMirror(): Promise<string> {
  const { stdout } = await run('apt-get', ['indextargets', '--no-release-info', '--format', '$(REPO_URI)']);
  const mirror = stdout.split('\n').find((uri) => /\/debian(\.list)?\/?$/.test(uri));
  if (mirror === undefined) throw new Error("apt's sources name no Debian mirror");
  return mirror;
}

/** The mirror of the security archive in apt's sources, if they have one. */
export async function debianSecurityMirror(): Promise<string | undefined> {
  const format = '$(RELEASE) $(REPO_URI)';
  const { stdout } = await run('apt-get', ['indextargets', '--no-release-info', '--format', format]);
  return /^\S+-security (?!\S*ubuntu)(\S+)$/m.exec(stdout)?.[1];
}
