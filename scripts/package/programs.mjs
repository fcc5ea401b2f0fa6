// Collects the programs that the package drvs-agent brings, so that a node needs no compiler and no source but its own
// apt mirror: runc and micromamba from conda-forge, CRIU from Debian, and the compiled programs of libs/dvos/native.
// libs/dvos/src/host/program-generations.ts says how an agent finds them.
import { existsSync } from 'node:fs';
import {
  chmod,
  copyFile,
  cp,
  mkdir,
  mkdtempDisposable,
  readdir,
  readFile,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';

/** deploy/debian/drvs-agent.sh names it too. */
export const PACKAGED_PROGRAMS = '/usr/lib/drvs/programs';

/** @param {string} path a module of a library, which exists only after the build */
const built = (path) => import(new URL(`../../libs/${path}.js`, import.meta.url).href);

/**
 * @param {string} folder receives a folder for each program
 * @param {object} [options]
 * @param {string} [options.installedAt] the path of `folder` on the nodes
 * @param {boolean} [options.isCached] reuses what this machine has fetched before, which may lack security updates
 * @param {boolean} [options.allowsUntested] takes versions that DRVS is not tested with
 * @returns {Promise<{ libc: string }>} the oldest GNU C library that the compiled programs run with
 */
export async function packPrograms(folder, options = {}) {
  const { installedAt = PACKAGED_PROGRAMS, isCached = false, allowsUntested = false } = options;
  const { programsFolder } = await built('drvmm-core/dist/host/index');
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'drvs-programs-'));
  // An installation changes the modes of the two folders above it, and /tmp must not be one of them.
  const downloads = isCached ? programsFolder() : join(temporary.path, 'programs');
  try {
    await packRunc(downloads, folder, installedAt, allowsUntested);
    await packCriu(downloads, folder, allowsUntested);
    await packMicromamba(downloads, folder);
    return { libc: await packNative(folder) };
  } catch (error) {
    throw new Error(
      `the programs of drvs-agent cannot be packed: ${error.stderr?.trim() || error.message}\n` +
        'The build needs gcc, libc6-dev, a Debian mirror, and micromamba, mamba or conda. ' +
        'With --programs none, each node fetches and compiles them itself.',
      { cause: error },
    );
  }
}

/** @type {(downloads: string, folder: string, installedAt: string, allowsUntested: boolean) => Promise<void>} */
async function packRunc(downloads, folder, installedAt, allowsUntested) {
  const { TESTED_VERSIONS } = await built('dvos/dist/host/tested-versions');
  const spec = allowsUntested ? 'runc' : `runc<=${TESTED_VERSIONS.runc.to}.999`;
  const source = await fromCondaForge(join(downloads, 'runc'), spec);
  if (!allowsUntested) await requireTested('runc', [join(source, 'bin/runc')]);
  const target = join(folder, 'runc');
  await copyInto(target, source, ['bin/runc', 'lib/libseccomp.so.2']);
  await replaceLibraryPath(join(target, 'bin/runc'), join(source, 'lib'), join(installedAt, 'runc/lib'));
}

/** @type {(downloads: string, folder: string, allowsUntested: boolean) => Promise<void>} */
async function packCriu(downloads, folder, allowsUntested) {
  const { criuBase, criuCommand, downloadCriu } = await built(
    'dvos/dist/linux/host/checkpoint/criu-programs',
  );
  const name = basename(criuBase());
  const source = join(downloads, name);
  await downloadCriu(source);
  const command = criuCommand(source);
  if (!allowsUntested) await requireTested('criu', command);
  const libraries = dirname(command[0]).slice(source.length + 1);
  // The loader asks for a library by its major version.
  const sonames = (await readdir(join(source, libraries))).filter((file) => /\.so\.\d+$/.test(file));
  const licences = (await readdir(join(source, 'usr/share/doc'))).map(
    (each) => `usr/share/doc/${each}/copyright`,
  );
  await copyInto(join(folder, name), source, [
    'usr/sbin/criu',
    ...sonames.map((file) => join(libraries, file)),
    ...licences.filter((path) => existsSync(join(source, path))),
  ]);
}

/** @type {(downloads: string, folder: string) => Promise<void>} */
async function packMicromamba(downloads, folder) {
  const source = await fromCondaForge(join(downloads, 'micromamba'), 'micromamba');
  await copyInto(join(folder, 'micromamba'), source, ['bin/micromamba']);
}

/** @type {(folder: string) => Promise<string>} the newest version of the C library that they refer to */
async function packNative(folder) {
  const native = await built('dvos/dist/supervisor/host/init-program');
  const { compareVersions } = await built('dvos/dist/host/tested-versions');
  const versions = ['2.28'];
  for (const source of [
    await native.initProgramFolder(),
    await native.hostProgramFolder(),
    await native.sftpPreloadFolder(),
    dirname(await native.routerProgram()),
  ]) {
    await cp(source, join(folder, basename(source)), { recursive: true, verbatimSymlinks: true });
    for (const entry of await readdir(source, { withFileTypes: true })) {
      const text = entry.isFile() ? await readFile(join(source, entry.name), 'latin1') : '';
      versions.push(...(text.match(/(?<=\0GLIBC_)2\.\d+/g) ?? []));
    }
  }
  return versions.sort(compareVersions).at(-1);
}

/** @type {(target: string, spec: string) => Promise<string>} */
async function fromCondaForge(target, spec) {
  const host = await built('drvmm-core/dist/host/index');
  if (host.isComplete(target) || (await host.fromCondaForge(target, spec, spec, () => {}))) return target;
  throw new Error(`there is no micromamba to fetch ${basename(target)} with`);
}

/** @type {(name: 'runc' | 'criu', command: string[]) => Promise<void>} */
async function requireTested(name, command) {
  const { describeRange, isInRange, TESTED_VERSIONS } = await built('dvos/dist/host/tested-versions');
  const { versionOf } = await built('dvos/dist/host/programs');
  const [version, tested] = [await versionOf(...command), TESTED_VERSIONS[name]];
  if (isInRange(version, tested)) return;
  throw new Error(
    `the mirror has ${name} ${version}, and DRVS is tested with ${describeRange(tested)}; --programs untested takes it`,
  );
}

/**
 * Copies these files, and marks the folder as a complete installation of the same packages.
 * @type {(target: string, source: string, paths: string[]) => Promise<void>}
 */
async function copyInto(target, source, paths) {
  const { installedPackages } = await built('drvmm-core/dist/host/index');
  for (const path of paths) {
    await mkdir(dirname(join(target, path)), { recursive: true });
    await copyFile(join(source, path), join(target, path));
    await chmod(join(target, path), path.startsWith('usr/share/') ? 0o644 : 0o755);
  }
  await writeFile(join(target, '.packages'), (await installedPackages(source)) ?? '');
  await writeFile(join(target, '.complete'), '');
}

/**
 * A conda program looks for its libraries where it was installed, and where it was built. On a node, such a path could
 * belong to any user. The new path takes the place of that whole list in the program's string table.
 * @type {(program: string, from: string, to: string) => Promise<void>}
 */
async function replaceLibraryPath(program, from, to) {
  const bytes = await readFile(program);
  const found = bytes.indexOf(from);
  if (found < 0) throw new Error(`${basename(program)} does not name ${from} as its library path`);
  const start = bytes.lastIndexOf(0, found) + 1;
  const end = bytes.indexOf(0, found);
  if (Buffer.byteLength(to) > end - start) throw new Error(`${to} is too long for a library path`);
  bytes.fill(0, start, end).write(to, start);
  await writeFile(program, bytes);
}
