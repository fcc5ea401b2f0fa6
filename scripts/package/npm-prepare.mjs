// The root package's `prepare` script. npm runs it for `npm pack`, for an installation from a git URL, and also after a plain
// `npm ci` or `npm install`, which must not start a build. It may run before any package is installed.
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { stage } from './runtime.mjs';

const root = join(import.meta.dirname, '../..');
const { env } = process;

/** @param {string | undefined} path */
const isRoot = (path) => path !== undefined && existsSync(path) && realpathSync(path) === root;

/**
 * Standard output is npm's: it prints the tarball's name there.
 * @param {string} command
 * @param {string[]} args
 */
function run(command, ...args) {
  // These options of the npm that runs this script are not meant for the one that installs the checkout's packages.
  const own = /^npm_config_(global|location|dry_run|json|allow_scripts)$/;
  const { status } = spawnSync(command, args, {
    cwd: root,
    env: Object.fromEntries(Object.entries(env).filter(([name]) => !own.test(name))),
    stdio: ['ignore', 2, 2],
  });
  return status === 0;
}

/**
 * For `npm install --global GIT-URL`, npm runs `npm install` in its temporary clone with `--global` still set. That links the
 * clone where the package is about to be unpacked, and the package would be deleted with the clone.
 */
function unlinkTemporaryClone() {
  const installed = join(env.npm_config_global_prefix ?? '/', 'lib/node_modules', env.npm_package_name);
  const isTemporary = /\/git-clone[^/]+$/.test(root);
  if (!isTemporary || !isRoot(installed) || !lstatSync(installed).isSymbolicLink()) return;
  rmSync(installed);
  mkdirSync(installed);
}

async function build() {
  // `./drvs` installs the packages if they are missing.
  if (!run(join(root, 'drvs'), '--version') || !run('node', 'scripts/build.mjs', '--all')) process.exit(1);
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  await stage('all', join(root, 'dist'));
}

if (isRoot(env.npm_package_resolved)) {
  // npm packs this folder: for `npm pack`, or as the last step for a git URL.
  unlinkTemporaryClone();
  await build();
} else if (env._PACOTE_NO_PREPARE_) {
  // The first step for a git URL, which only installs the clone's packages.
} else if (env.npm_config_global === 'true' || !isRoot(env.npm_config_local_prefix)) {
  // The folder is linked into another place, as by `npm install --global .`
  await build();
}
