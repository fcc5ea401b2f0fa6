// Finds or fetches the Node.js 24 that the servers need (docs/decisions/0006-where-node-24-comes-from.md), and prints its
// path. Runs under Node.js 20, without any package.
//
//   --link FILE          also makes FILE a symbolic link to it
//   DRVS_NODE_SOURCES    where to look, in order (default: host,conda-forge,nodejs.org,npm)
//   DRVS_NODE_MIRROR     a mirror of https://nodejs.org/dist
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { mkdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, isAbsolute, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';

const MAJOR = 24;
const VERSION = '24.21.0';
/** Of that version of the npm packages node-linux-ARCH, which Node's makers do not publish. */
const NPM_SHA512 = {
  x64: '3nULszZ5X0fciYpG0t6TrdApJzAn8+FlINP6OiMX7V8HrvpATPN936U1LlReOJriLRa4e8yEqQBYCnLyPNAs7Q==',
  arm64: 'FpJRPEz2OvvTLfjIOlNGFY9JLPMKgl5m+d4oGYBLg24kJ1mmvN1Zl/HPJgF4HDaJ51ISev1l1cRZ/DM+keXW5g==',
};
/** A firewall may drop the first request without a response. */
const CHECKSUMS_WITHIN_MS = 15_000;
const INSTALL_WITHIN_MS = 10 * 60_000;
const LOCK_POLL_MS = 200;

/**
 * Each installs bin/node into a folder that does not exist yet.
 * @type {Record<string, (target: string) => Promise<void>>}
 */
const INSTALLERS = { 'conda-forge': fromCondaForge, 'nodejs.org': fromMakers, npm: fromNpm };
const SOURCES = ['host', ...Object.keys(INSTALLERS)];

/** @returns {Promise<string>} the path of a Node.js 24 or newer */
export const findNode = () => firstOf(chosenSources());

/** @returns {Promise<string>} the path of one that can be copied alone; conda-forge's and the host's may need libraries */
export const standaloneNode = () =>
  firstOf(chosenSources().filter((source) => source === 'nodejs.org' || source === 'npm'));

/** @returns {string[]} */
function chosenSources() {
  const sources = (process.env.DRVS_NODE_SOURCES || SOURCES.join()).split(',').map((name) => name.trim());
  const unknown = sources.find((name) => !SOURCES.includes(name));
  if (unknown !== undefined)
    throw new Error(`DRVS_NODE_SOURCES names "${unknown}"; the sources are ${SOURCES.join(', ')}`);
  return sources;
}

/** @param {string[]} sources */
async function firstOf(sources) {
  // Nothing is downloaded while any source has one already.
  for (const source of sources) {
    const node = await (source === 'host' ? fromHost() : installedIn(folderOf(source)));
    if (node) return node;
  }
  const reasons = [];
  for (const source of sources.filter((name) => name !== 'host')) {
    try {
      return await installOnce(source);
    } catch (error) {
      const reason = (error.stderr?.trim() || error.cause?.message || error.message).split('\n').at(-1);
      reasons.push(`${source}: ${reason.trim()}`);
      console.error(`Node.js ${MAJOR} is not available from ${reasons.at(-1)}`);
    }
  }
  throw new Error(
    `there is no Node.js ${MAJOR} on this machine${reasons.length > 0 ? ', and none could be fetched' : ''}`,
  );
}

/**
 * Beside PostgreSQL and the other fetched programs (`programsFolder` in libs/drvmm-core).
 * @param {string} source
 */
function folderOf(source) {
  const data = process.env.XDG_DATA_HOME || join(homedir(), '.local/share');
  return join(process.getuid?.() === 0 ? '/var/lib' : data, 'drvs/programs', `node-${MAJOR}-${source}`);
}

/**
 * What it writes can be read by all: containers run Node.js as users of their own.
 * @param {string} command
 * @param {string[]} args
 */
const run = (command, ...args) =>
  promisify(execFile)('/bin/sh', ['-c', 'umask 022; exec "$@"', 'sh', command, ...args], {
    maxBuffer: 16 << 20,
    timeout: INSTALL_WITHIN_MS,
  });

/** @param {string[]} names */
const commandsNamed = (...names) =>
  names
    .flatMap((name) => (process.env.PATH ?? '').split(delimiter).map((folder) => join(folder, name)))
    .filter((path) => isAbsolute(path) && existsSync(path));

/**
 * @param {string} command
 * @returns {Promise<string | null>} the binary behind it (it may be a version manager's shim), if it runs and is new enough
 */
async function usable(command) {
  const script = `parseInt(process.versions.node) >= ${MAJOR} ? process.execPath : ''`;
  const { stdout } = await run(command, '-p', script).catch(() => ({ stdout: '' }));
  return stdout.trim() || null;
}

async function fromHost() {
  if (Number.parseInt(process.versions.node, 10) >= MAJOR) return process.execPath;
  const others = new Set(commandsNamed('node', `node${MAJOR}`, `node-${MAJOR}`, 'nodejs'));
  for (const command of [...others].filter((path) => realpathSync(path) !== process.execPath)) {
    const node = await usable(command);
    if (node) return node;
  }
  return null;
}

/** @param {string} target */
const installedIn = async (target) =>
  existsSync(join(target, '.complete')) ? usable(join(target, 'bin/node')) : null;

/**
 * One process installs at a time; an installation that was interrupted has no stamp and is done again.
 * @param {string} source
 */
async function installOnce(source) {
  if (process.platform !== 'linux') throw new Error('it is only fetched on Linux');
  const target = folderOf(source);
  const lock = await lockOf(target);
  try {
    const installed = await installedIn(target);
    if (installed) return installed;
    await rm(target, { recursive: true, force: true });
    await run('mkdir', '-p', dirname(target));
    await INSTALLERS[source](target);
    const node = await usable(join(target, 'bin/node'));
    if (!node) throw new Error('its build does not run on this machine');
    await writeFile(join(target, '.complete'), '');
    return node;
  } catch (error) {
    await rm(target, { recursive: true, force: true });
    throw error;
  } finally {
    lock.close();
  }
}

/**
 * An abstract socket, which is released however the process ends.
 * @param {string} target
 */
async function lockOf(target) {
  const path = `\0drvs-node-${createHash('sha256').update(target).digest('hex')}`;
  for (;;) {
    const server = createServer();
    const error = await new Promise((resolve) => server.once('error', resolve).listen(path, resolve));
    if (!error) return server;
    if (error.code !== 'EADDRINUSE') throw error;
    await sleep(LOCK_POLL_MS);
  }
}

/** @param {string} target */
async function fromCondaForge(target) {
  const [installer] = commandsNamed('micromamba', 'mamba', 'conda');
  if (!installer) throw new Error('micromamba, mamba or conda is not installed');
  console.error(`installing Node.js ${MAJOR} from conda-forge (${basename(installer)})`);
  const packages = ['--override-channels', '-c', 'conda-forge', `nodejs=${MAJOR}`];
  await run(installer, 'create', '--yes', '--quiet', '-p', target, ...packages);
}

/** @param {string} target */
async function fromMakers(target) {
  const mirror = (process.env.DRVS_NODE_MIRROR || 'https://nodejs.org/dist').replace(/\/+$/, '');
  const name = `node-v${VERSION}-linux-${process.arch}`;
  const download = async (file, withinMs) => {
    const response = await fetch(`${mirror}/v${VERSION}/${file}`, { signal: AbortSignal.timeout(withinMs) });
    if (!response.ok) throw new Error(`${file}: status ${response.status}`);
    return Buffer.from(await response.arrayBuffer());
  };
  console.error(`downloading Node.js ${VERSION} from ${new URL(mirror).host}`);
  const checksums = String(await download('SHASUMS256.txt', CHECKSUMS_WITHIN_MS)).split('\n');
  const wanted = checksums.find((line) => line.endsWith(`  ${name}.tar.gz`))?.split(' ')[0];
  if (!wanted) throw new Error(`SHASUMS256.txt does not list ${name}.tar.gz`);
  const archive = await download(`${name}.tar.gz`, INSTALL_WITHIN_MS);
  if (createHash('sha256').update(archive).digest('hex') !== wanted)
    throw new Error(`${name}.tar.gz does not match its checksum`);
  await run('mkdir', target);
  await writeFile(join(target, 'node.tgz'), archive);
  await unpack(join(target, 'node.tgz'), name);
}

/** @param {string} target */
async function fromNpm(target) {
  const name = `node-linux-${process.arch}`;
  if (!NPM_SHA512[process.arch]) throw new Error(`no copy for ${process.arch} is known`);
  console.error(`downloading Node.js ${VERSION} from npm (${name})`);
  await run('mkdir', target);
  // The flags undo what an npm that runs this script has put into the environment.
  await run('npm', 'pack', `${name}@${VERSION}`, `--pack-destination=${target}`, '--no-dry-run');
  const archive = join(target, `${name}-${VERSION}.tgz`);
  const actual = createHash('sha512').update(await readFile(archive));
  if (actual.digest('base64') !== NPM_SHA512[process.arch])
    throw new Error(`${basename(archive)} does not match its checksum`);
  await unpack(archive, 'package');
}

/**
 * Replaces an archive by the binary and the licence in it.
 * @param {string} archive
 * @param {string} top its top folder
 */
async function unpack(archive, top) {
  const options = ['--strip-components=1', '--no-same-owner'];
  await run('tar', '-xzf', archive, '-C', dirname(archive), ...options, `${top}/bin/node`, `${top}/LICENSE`);
  await rm(archive);
}

/**
 * @param {string} node
 * @param {string} path
 */
async function link(node, path) {
  const part = `${path}.${process.pid}.part`;
  await mkdir(dirname(path), { recursive: true });
  await symlink(node, part);
  await rename(part, path);
}

if (process.argv[1] && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  try {
    const { values: options } = parseArgs({ options: { link: { type: 'string' } } });
    const node = await findNode();
    // A read-only checkout does without the link.
    if (options.link)
      await link(node, options.link).catch((error) => console.error(`warning: ${error.message}`));
    console.log(node);
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}
