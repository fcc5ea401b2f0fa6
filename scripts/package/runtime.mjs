// Copies from a built checkout only what runs. The npm and Debian packages and the container image are made from it.
//
// Files keep their paths, so programs find each other as they do in a checkout. The parts share no file and write to none,
// so they can be installed into one folder or several, read-only. Node.js is not included.
import { existsSync } from 'node:fs';
import { chmod, copyFile, mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { apps } from '../bundle.mjs';

const root = join(import.meta.dirname, '../..');
/** The command line as an npm package, which the API serves. */
export const CLI_PACKAGE = 'apps/cli/dist/drvs-cli.tgz';
const STANDALONE = 'apps/portal/.next/standalone';

/**
 * @typedef {object} Part
 * @property {keyof typeof apps} app whose bundles it runs
 * @property {string[]} packages left out of the bundles (`external` in scripts/bundle.mjs); copied with their dependencies
 * @property {string[]} [packageFiles] single files of other packages
 * @property {string[]} [modules] unbundled modules of a library; copied with what they import
 * @property {string[]} [files] files and folders that are read at run time
 */

/** @type {Record<'cli' | 'agent' | 'server', Part>} */
const PARTS = {
  cli: { app: 'apps/cli', packages: [] },
  agent: {
    app: 'apps/node-agent',
    packages: ['bufferutil', 'pino'],
    modules: ['libs/dvos/dist/wasm/kernel/vcpu/main.js', 'libs/webassembly/dist/wasm/kernel/vcpu/main.js'],
    files: ['libs/dvos/dist/guest', 'libs/dvos/native'],
  },
  server: {
    app: 'apps/api',
    packages: ['@node-rs/argon2', 'bufferutil', 'msgpackr', 'pino', 'ssh2'],
    packageFiles: ['package.json', 'LICENSE', 'swagger-ui.css', 'swagger-ui-bundle.js'].map(
      (name) => `swagger-ui-dist/${name}`,
    ),
    files: ['prisma/migrations', STANDALONE, CLI_PACKAGE],
  },
};

const LEFT_OUT = [
  /\.(map|d\.[cm]?ts)$/,
  // npm would apply these when it packs.
  /\/\.(npmignore|gitignore)$/,
  /^libs\/dvos\/dist\/guest\/bench$/,
  /^node_modules\/(@[^/]+\/)?[^/]+\/(test|docs|benchmarks|examples|\.github)$/,
  // Next's image optimizer, which the portal does not use: 20 MB for one architecture.
  /\/standalone\/node_modules\/(sharp|@img)$/,
  /\/standalone\/apps\/portal\/\.next\/cache$/,
];

/**
 * @param {keyof typeof PARTS | 'all'} part
 * @param {string} folder created if it is missing; other files in it are left alone
 * @returns {Promise<void>}
 */
export async function stage(part, folder) {
  if (part === 'all') {
    for (const name of Object.keys(PARTS)) await stage(name, folder);
    return;
  }
  if (!Object.hasOwn(PARTS, part))
    throw new Error(`there is no part "${part}"; choose ${Object.keys(PARTS).join(', ')} or all`);
  const { app, packages, packageFiles = [], modules = [], files = [] } = PARTS[part];
  const programs = Object.keys(apps[app].programs).map((name) => `${app}/dist/${name}.js`);
  const missing = [...programs, ...modules, ...files].find((path) => !existsSync(join(root, path)));
  if (missing) throw new Error(`${missing} is not built; run \`npm run build -- --all\` first`);

  for (const path of [...(await withImports([...programs, ...modules])), ...files])
    await copy(path, join(folder, path));
  const unbundled = [
    ...(await withDependencies(app, packages)),
    ...packageFiles.map((name) => find(app, name)),
  ];
  for (const path of unbundled)
    await copy(path, join(folder, app, path.slice(path.indexOf('node_modules/'))));
  for (const workspace of new Set([app, ...modules.map((path) => path.split('/dist/')[0])]))
    await writeManifest(workspace, folder);
  await chmod(join(folder, app, 'dist/main.js'), part === 'cli' ? 0o755 : 0o644);
}

/**
 * The modules and all that they import by a relative path. A dist folder also holds chunks of earlier builds.
 * @param {string[]} modules relative to the checkout
 * @returns {Promise<Set<string>>}
 */
export async function withImports(modules) {
  const found = new Set(modules);
  for (const path of found) {
    const code = await readFile(join(root, path), 'utf8');
    for (const [, name] of code.matchAll(/\b(?:from |import |import\()["'](\.\.?\/[^"']+\.js)["']/g)) {
      // Comments in bundled packages have imports, too.
      if (existsSync(join(root, dirname(path), name))) found.add(join(dirname(path), name));
    }
    const library = /^import .*["'](@drvs\/[^"']+)["'];$/m.exec(code)?.[1];
    if (library) throw new Error(`${path} imports ${library}, which exists only in a checkout`);
  }
  return found;
}

/**
 * Where Node finds a package, or a file of one, from a folder of the checkout.
 * @param {string} from
 * @param {string} name
 * @param {boolean} [isOptional]
 * @returns {string | null}
 */
function find(from, name, isOptional = false) {
  const path = join(from, 'node_modules', name);
  if (existsSync(join(root, path))) return path;
  if (from !== '.') return find(dirname(from), name, isOptional);
  if (isOptional) return null;
  throw new Error(`${name} is not installed; run \`npm ci\` first`);
}

/**
 * @param {string} app
 * @param {string[]} names
 * @returns {Promise<Set<string>>} the folders of the packages and of all that they depend on
 */
async function withDependencies(app, names) {
  const found = new Set(names.map((name) => find(app, name)));
  for (const path of found) {
    const { dependencies, optionalDependencies = {} } = await manifestOf(path);
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) {
      const dependency = find(path, name, name in optionalDependencies);
      if (dependency) found.add(dependency);
    }
  }
  return found;
}

/** @param {string} path a package's folder, relative to the checkout */
export const manifestOf = async (path) =>
  JSON.parse(await readFile(join(root, path, 'package.json'), 'utf8'));

/**
 * Node reads the module type from it, and the programs their version.
 * @param {string} workspace
 * @param {string} folder
 */
async function writeManifest(workspace, folder) {
  const { name, version, type } = await manifestOf(workspace);
  const target = join(folder, workspace, 'package.json');
  await writeFile(target, `${JSON.stringify({ name, version, type, private: true }, null, 2)}\n`);
  await chmod(target, 0o644);
}

/**
 * Follows symbolic links, and makes the copy readable by all whatever the umask is: containers run as users of their own.
 * @param {string} path a file or folder, relative to the checkout
 * @param {string} target
 */
async function copy(path, target) {
  if (LEFT_OUT.some((pattern) => pattern.test(path))) return;
  if ((await stat(join(root, path))).isDirectory()) {
    for (const name of await readdir(join(root, path))) await copy(join(path, name), join(target, name));
    return;
  }
  await makeFolder(dirname(target));
  await copyFile(join(root, path), target);
  await chmod(target, 0o644);
}

/** @param {string} folder */
async function makeFolder(folder) {
  if (existsSync(folder)) return;
  await makeFolder(dirname(folder));
  await mkdir(folder, { recursive: true });
  await chmod(folder, 0o755);
}
