// Builds the Debian packages (docs/operating/packages.md) with dpkg-deb, for this machine's architecture. Needs no root.
//
//   npm run deb -- [--output FOLDER] [--revision N] [--fast] [--programs tested|untested|none]
import { execFile, execFileSync } from 'node:child_process';
import { chmod, copyFile, mkdir, mkdtempDisposable, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { packagesWith } from './deb-contents.mjs';
import { PACKAGED_PROGRAMS, packPrograms } from './programs.mjs';
import { manifestOf, stage } from './runtime.mjs';
import { standaloneNode } from './standalone-node.mjs';

const root = join(import.meta.dirname, '../..');
const MAINTAINER = `${process.env.DEBFULLNAME || 'The DRVS authors'} <${process.env.DEBEMAIL || 'drvs@example.org'}>`;

/**
 * @param {string} command
 * @param {string[]} args
 * @returns {Promise<string>} its output
 */
async function run(command, ...args) {
  try {
    return (await promisify(execFile)(command, args, { maxBuffer: 16 << 20 })).stdout.trim();
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
    throw new Error(`${command} is not installed; build the packages on Debian or Ubuntu`);
  }
}

/**
 * Packs a built checkout.
 * @param {object} options
 * @param {string} options.output the folder of the packages
 * @param {string} options.node a Node.js binary that can be copied alone, with its licence in ../LICENSE
 * @param {string} [options.revision] Debian's, after the version
 * @param {boolean} [options.isFast] larger files, built and installed in less time, with programs that were fetched before
 * @param {string} [options.programs] the versions of runc and CRIU that drvs-agent may bring: tested, untested or none
 * @param {string[]} [options.only] names of packages
 * @returns {Promise<Record<string, string>>} the file of each package
 */
export async function buildPackages({
  output,
  node,
  revision = '1',
  isFast = false,
  programs = 'tested',
  only,
}) {
  if (!['tested', 'untested', 'none'].includes(programs))
    throw new Error(`--programs is tested, untested or none, not "${programs}"`);
  if (!/^\d[\w.+~]*$/.test(revision)) throw new Error(`"${revision}" is not a revision, such as 2`);
  const host = await run('dpkg', '--print-architecture');
  const nodeVersion = await run(node, '-p', 'process.versions.node');
  const packages = packagesWith({ node, nodeVersion, version: (await manifestOf('.')).version });
  const files = {};
  await mkdir(output, { recursive: true });
  for (const [name, contents] of Object.entries(packages)) {
    if (only && !only.includes(name)) continue;
    // In Debian's order, only a tilde sorts a pre-release before its release.
    const version = `${contents.version.replace('-', '~')}-${revision}`;
    const architecture = contents.isPortable ? 'all' : host;
    await using temporary = await mkdtempDisposable(join(tmpdir(), `${name}-`));
    const tree = temporary.path;
    if (contents.part === 'agent' && programs !== 'none') {
      const options = { isCached: isFast, allowsUntested: programs === 'untested' };
      const { libc } = await packPrograms(join(tree, PACKAGED_PROGRAMS), options);
      contents.depends = contents.depends.replace(/libc6 \(.*?\)/, `libc6 (>= ${libc})`);
    }
    await fill(tree, name, version, contents);
    await writeControl(tree, { name, version, architecture }, contents);
    const file = join(output, `${name}_${version}_${architecture}.deb`);
    const compression = isFast ? ['-Zzstd', '-z1'] : ['-Zxz'];
    await run('dpkg-deb', '--root-owner-group', ...compression, '--build', tree, `${file}.part`);
    await rename(`${file}.part`, file);
    files[name] = file;
  }
  return files;
}

/**
 * @param {string} tree
 * @param {string} name
 * @param {string} version
 * @param {import('./deb-contents.mjs').Contents} contents
 */
async function fill(tree, name, version, { part, files, programs }) {
  const install = async (mode, [target, source]) => {
    await mkdir(dirname(join(tree, target)), { recursive: true });
    await copyFile(resolve(root, source), join(tree, target));
    await chmod(join(tree, target), mode);
  };
  if (part) await stage(part, join(tree, 'usr/lib/drvs'));
  for (const file of Object.entries(files)) await install(0o644, file);
  for (const program of Object.entries(programs)) await install(0o755, program);
  const date = new Date().toUTCString().replace('GMT', '+0000');
  const changelog = `${name} (${version}) stable; urgency=medium\n\n  * See CHANGELOG.md in the source.\n\n -- ${MAINTAINER}  ${date}\n`;
  await writeFile(
    join(tree, 'usr/share/doc', name, 'changelog.Debian.gz'),
    gzipSync(changelog, { level: 9 }),
  );
}

/**
 * @param {string} tree
 * @param {{ name: string, version: string, architecture: string }} identity
 * @param {import('./deb-contents.mjs').Contents} contents
 */
async function writeControl(tree, { name, version, architecture }, contents) {
  const [summary, ...description] = contents.description;
  const fields = {
    Package: name,
    Version: version,
    Architecture: architecture,
    Maintainer: MAINTAINER,
    'Installed-Size': Number.parseInt(await run('du', '-sk', '--apparent-size', tree), 10),
    Depends: contents.depends,
    Recommends: contents.recommends,
    Suggests: contents.suggests,
    Section: 'admin',
    Priority: 'optional',
    Description: [summary, ...description].join('\n '),
  };
  const lines = Object.entries(fields).flatMap(([field, value]) => (value ? [`${field}: ${value}\n`] : []));
  const control = join(tree, 'DEBIAN');
  await mkdir(control, { recursive: true });
  await writeFile(join(control, 'control'), lines.join(''));
  const conffiles = Object.keys(contents.files).filter((path) => path.startsWith('etc/'));
  if (conffiles.length > 0)
    await writeFile(join(control, 'conffiles'), conffiles.map((path) => `/${path}\n`).join(''));
  await run(
    'sh',
    '-c',
    'cd "$0" && find * -type f ! -path "DEBIAN/*" ! -path "etc/*" -exec md5sum {} + > DEBIAN/md5sums',
    tree,
  );
  // Whatever the umask is.
  await run('chmod', '-R', 'u+w,go-w,a+rX', tree);
}

async function main() {
  const { values } = parseArgs({
    options: {
      output: { type: 'string', default: join(root, 'dist/debian') },
      revision: { type: 'string' },
      fast: { type: 'boolean' },
      programs: { type: 'string' },
    },
  });
  execFileSync(process.execPath, [join(root, 'scripts/build.mjs'), '--all'], { stdio: 'inherit' });
  const { output, revision, fast: isFast, programs } = values;
  const files = await buildPackages({ output, node: await standaloneNode(), revision, isFast, programs });
  console.log(Object.values(files).join('\n'));
}

if (import.meta.main) {
  await main().catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
}
