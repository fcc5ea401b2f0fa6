// Packs the three npm packages from the existing build, and prints their paths. It writes only to FOLDER.
//
//   node scripts/package/npm.mjs [FOLDER]     default: the current folder; `npm run package` builds first
import { execFile } from 'node:child_process';
import { copyFile, mkdir, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { stageClient } from './npm-client.mjs';
import { CLI_PACKAGE, manifestOf, stage } from './runtime.mjs';

const root = join(import.meta.dirname, '../..');

/**
 * @param {string} target the folder for the tarball
 * @param {string[]} files of the checkout's root
 * @param {(folder: string) => Promise<void>} fill adds the rest
 * @returns {Promise<string>} the tarball
 */
async function pack(target, files, fill) {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'drvs-pack-'));
  for (const name of files) await copyFile(join(root, name), join(folder.path, name));
  await fill(folder.path);
  const args = ['pack', '--ignore-scripts', '--loglevel=error', `--pack-destination=${target}`];
  const { stdout } = await promisify(execFile)('npm', args, { cwd: folder.path });
  return join(target, stdout.trim());
}

/** @param {string} target */
async function copyCommandLine(target) {
  const tarball = join(target, `drvs-cli-${(await manifestOf('.')).version}.tgz`);
  await copyFile(join(root, CLI_PACKAGE), tarball);
  return tarball;
}

try {
  const target = resolve(parseArgs({ allowPositionals: true }).positionals[0] ?? '.');
  await mkdir(target, { recursive: true });
  // The same files as `npm pack` at the root, which builds first (npm-prepare.mjs).
  console.log(
    await pack(target, ['package.json', 'README.md', 'LICENSE'], (folder) =>
      stage('all', join(folder, 'dist')),
    ),
  );
  console.log(await copyCommandLine(target));
  console.log(await pack(target, ['LICENSE'], stageClient));
} catch (error) {
  console.error(`error: ${error.message}`);
  process.exit(1);
}
