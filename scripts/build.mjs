// Builds what the processes run, from src/ to dist/ (types are checked apart, by `npm run check`): each library file by file,
// each app as a bundle (scripts/bundle.mjs). Only what has changed is built again, so a second build takes a moment.
//
//   node scripts/build.mjs                      libraries and apps
//   node scripts/build.mjs --only a,b           some of them
//   node scripts/build.mjs --all                also the Prisma client, the guest programs and the portal
//   --no-portal                                 with --all: not the portal
//   --quiet                                     only errors
//
// The slow steps of --all are skipped while the hash of what they read is the one they were last made from. Builds of one
// folder wait for each other.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { cp, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { apps, bundle } from './bundle.mjs';
import { CLI_PACKAGE } from './package/runtime.mjs';

const root = join(import.meta.dirname, '..');
const libraries = [
  'libs/contracts',
  'libs/drvmm-core',
  'libs/dvos',
  'libs/webassembly',
  'libs/input',
  'libs/policy',
  'libs/client',
];
const packages = [...libraries, ...Object.keys(apps)];
const { values: options } = parseArgs({
  options: {
    all: { type: 'boolean', default: false },
    only: { type: 'string' },
    quiet: { type: 'boolean', default: false },
    'no-portal': { type: 'boolean', default: false },
  },
});
const say = (text) => {
  if (!options.quiet) console.error(text);
};

// Each `./drvs up` checks thousands of files. Synchronous calls take a fraction of the CPU time for that.
const statOf = (path) => statSync(path, { throwIfNoEntry: false });
const changedAt = (path) => statOf(path)?.mtimeMs ?? 0;

/** @param {RegExp} [skipped] matches the folders to leave out, with a trailing slash */
function files(folder, skipped) {
  if (skipped?.test(`${folder}/`) || !statOf(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    return entry.isDirectory() ? files(path, skipped) : path;
  });
}

/**
 * Modules in a library's dist/ that only import another one. A container outlives an upgrade or a rollback of its agent
 * and starts vCPU threads from the installed files. Containers of 0.5.0 load this path.
 */
const FORWARDERS = {
  'libs/dvos': { 'wasm/kernel/vcpu/main.js': '../../../../../webassembly/dist/wasm/kernel/vcpu/main.js' },
};

async function transpile(name) {
  const swcrc = JSON.parse(await readFile(join(root, '.swcrc'), 'utf8'));
  delete swcrc.$schema;
  swcrc.sourceMaps = true;
  const source = join(root, name, 'src');
  const target = join(root, name, 'dist');
  const wanted = new Set();
  let written = 0;
  for (const path of files(source)) {
    if (!path.endsWith('.ts') || path.endsWith('.test.ts') || path.endsWith('.d.ts')) continue;
    if (relative(root, path).startsWith('libs/webassembly/src/guest/')) continue; // AssemblyScript, built on its own
    const out = join(target, relative(source, path)).replace(/\.ts$/, '.js');
    wanted.add(out).add(`${out}.map`);
    if (changedAt(out) > changedAt(path)) continue;
    const { transform } = await import('@swc/core');
    const { code, map } = await transform(await readFile(path, 'utf8'), {
      ...swcrc,
      filename: path,
      swcrc: false,
      sourceFileName: relative(dirname(out), path),
    });
    await mkdir(dirname(out), { recursive: true });
    // Renamed into place: a build that is interrupted, or another one beside it, leaves no half file.
    await write(`${out}.map`, map);
    await write(out, `${code}\n//# sourceMappingURL=${out.split('/').at(-1)}.map\n`);
    written++;
  }
  for (const [path, imported] of Object.entries(FORWARDERS[name] ?? {})) {
    const out = join(target, path);
    wanted.add(out);
    await mkdir(dirname(out), { recursive: true });
    await write(out, `import '${imported}';\n`);
  }
  for (const path of files(target)) {
    if (!wanted.has(path) && !path.includes('/guest/') && !path.endsWith('.part'))
      await rm(path, { force: true });
  }
  return written;
}

async function write(path, text) {
  const part = `${path}.${process.pid}.part`;
  await writeFile(part, text);
  await rename(part, path);
}

/** Grows when a step makes something else from the same files. */
const BUILD_VERSION = '1';

const GENERATED = /\/(gen|dist|\.next|node_modules)\//;
/** By path. Several steps read the same libraries. */
const digests = new Map();

/** The hash of the names and contents of a file or of a folder's sources, in a fixed order. */
function digestOf(path) {
  const hash = createHash('sha256');
  const full = join(root, path);
  const found = statOf(full);
  if (!found) return '';
  for (const file of found.isDirectory() ? files(full, GENERATED).sort() : [full]) {
    if (/\.test\.tsx?$/.test(file)) continue;
    if (/\/next-env\.d\.ts$|\.tsbuildinfo$/.test(file)) continue; // written by the step itself, and by checks
    // An editor's lock file is a dangling link.
    if (statOf(file)?.isFile()) hash.update(`\0${file.slice(root.length)}\0`).update(readFileSync(file));
  }
  return hash.digest('hex');
}

/** The hash of all that a step reads. */
function hashOf(paths, options = '') {
  const hash = createHash('sha256').update(BUILD_VERSION).update(options);
  for (const path of paths) {
    if (!digests.has(path)) digests.set(path, digestOf(path));
    hash.update(digests.get(path));
  }
  return hash.digest('hex');
}

function run(command, args, { cwd = root, env = {} } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd,
      env: {
        ...process.env,
        NEXT_TELEMETRY_DISABLED: '1',
        CHECKPOINT_DISABLE: '1',
        SCARF_ANALYTICS: 'false',
        ...env,
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    const keep = (chunk) => {
      output = (output + chunk).slice(-20_000);
    };
    child.stdout.on('data', keep);
    child.stderr.on('data', keep);
    child.on('error', reject);
    child.on('close', (code, signal) => {
      if (code === 0) resolve(output);
      else
        reject(new Error(`${[command, ...args].join(' ')} ended with ${signal ?? code}\n${output.trim()}`));
    });
  });
}

/** Does a step unless its inputs, and the options that it is done with, are those of the last time and its product is there. */
async function step(name, { reads, makes, options }, work) {
  const stampPath = join(root, '.cache/build', name.replaceAll(/[ /]/g, '-'));
  const hash = hashOf(reads, options);
  const stamp = await readFile(stampPath, 'utf8').catch(() => '');
  if (stamp === hash && (await stat(join(root, makes)).catch(() => null))) return;
  const started = Date.now();
  say(`building the ${name} …`);
  await rm(stampPath, { force: true });
  await work();
  digests.clear();
  await mkdir(dirname(stampPath), { recursive: true });
  await writeFile(stampPath, hash);
  say(`built the ${name} in ${((Date.now() - started) / 1000).toFixed(1)} s`);
}

/** The libraries first (they take a moment), then the apps one by one: a bundler uses every processor there is. */
async function buildPackages(names) {
  const counts = await Promise.all(names.filter((name) => !(name in apps)).map(transpile));
  say(`built ${counts.reduce((a, b) => a + b, 0)} files`);
  for (const app of names.filter((name) => name in apps)) {
    const sources = apps[app].libraries.map((library) => `libs/${library}`);
    const reads = [
      ...[app, ...sources, 'package-lock.json', 'tsconfig.json', 'scripts/bundle.mjs'],
      '.cache/build/database-client', // which says what the client among the API's sources was made from
    ];
    if (app === 'apps/cli') {
      const options = {
        reads: [...reads, 'package.json', 'scripts/package/npm-cli.mjs'],
        makes: CLI_PACKAGE,
      };
      await step(app, options, buildCommandLine);
    } else await step(app, { reads, makes: `${app}/dist/main.js` }, () => bundle(app));
  }
}

async function buildCommandLine() {
  await bundle('apps/cli');
  const { packCommandLine } = await import('./package/npm-cli.mjs');
  await packCommandLine();
}

async function buildPortal() {
  const portal = join(root, 'apps/portal');
  const bin = (name) => join(root, 'node_modules/.bin', name);
  await run(bin('graphql-codegen'), ['--config', 'codegen.ts'], { cwd: portal });
  await rm(join(portal, '.next/standalone'), { recursive: true, force: true });
  await run(bin('next'), ['build'], { cwd: portal });
  // `next build` leaves what the browser loads out of the standalone folder: see its documentation of `output`.
  const standalone = join(portal, '.next/standalone/apps/portal');
  await cp(join(portal, '.next/static'), join(standalone, '.next/static'), { recursive: true });
  if (statOf(join(portal, 'public'))) {
    await cp(join(portal, 'public'), join(standalone, 'public'), { recursive: true });
  }
}

/** The portal renders these pages on request, so a change to one does not build the portal again. */
const MANUAL = 'apps/portal/.next/standalone/docs';

async function copyManual() {
  await rm(join(root, MANUAL), { recursive: true, force: true });
  await cp(join(root, 'docs'), join(root, MANUAL), { recursive: true });
}

async function buildAll() {
  const schemaFiles = [
    'prisma/schema.prisma',
    'prisma.config.ts',
    'scripts/generate.mjs',
    'node_modules/prisma/package.json',
  ];
  await step('database client', { reads: schemaFiles, makes: 'apps/api/src/gen' }, () =>
    run(process.execPath, ['scripts/generate.mjs']),
  );
  await step(
    'typed client',
    {
      reads: [
        'apps/api/openapi.json',
        'apps/api/schema.graphql',
        'libs/client/src/graphql',
        'libs/client/generate.mjs',
      ],
      makes: 'libs/client/src/gen',
    },
    () => run(process.execPath, ['libs/client/generate.mjs']),
  );
  await buildPackages(packages);
  // The guest programs before the portal, not beside it: on a small machine the two together swap.
  const guestFiles = [
    'libs/webassembly/src/guest',
    'libs/webassembly/sdk/assemblyscript',
    'scripts/build-guests.mjs',
    'node_modules/assemblyscript/package.json',
  ];
  await step('guest programs', { reads: guestFiles, makes: 'libs/dvos/dist/guest' }, () =>
    run(process.execPath, ['scripts/build-guests.mjs']),
  );
  if (!options['no-portal']) {
    const reads = [
      'apps/portal',
      'libs/input',
      'libs/contracts/src/localizable',
      'libs/contracts/src/project-tree',
      'libs/contracts/src/search',
      'apps/api/schema.graphql',
      'node_modules/next/package.json',
      'package-lock.json',
    ];
    const makes = 'apps/portal/.next/standalone/apps/portal/server.js';
    // Below which path of its host it stands is written into its pages.
    await step('portal', { reads, makes, options: process.env.DRVS_BASE_PATH }, buildPortal);
    await step('manual', { reads: ['docs'], makes: `${MANUAL}/README.md` }, copyManual);
  }
}

const WAIT_MS = 100;

/**
 * One build of this folder at a time. The lock is a socket of Linux' abstract name space, which needs no file and ends
 * with the process, however that ends.
 */
async function lock() {
  const path = `\0drvs-build-${createHash('sha256').update(root).digest('hex')}`;
  for (let hasWaited = false; ; hasWaited = true) {
    const server = createServer().unref();
    const error = await new Promise((resolve) => {
      server.once('error', resolve).listen(path, () => resolve(null));
    });
    if (error === null) return;
    if (error.code !== 'EADDRINUSE') throw error;
    if (!hasWaited) say('waiting for another build of this folder …');
    await new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  }
}

try {
  await lock();
  if (options.all) await buildAll();
  else await buildPackages(options.only?.split(',') ?? packages);
} catch (error) {
  console.error(`error: the build failed: ${error instanceof Error ? error.message : error}`);
  if (error?.code === 'ERR_MODULE_NOT_FOUND') console.error('hint:  Packages are missing: run `npm ci`.');
  process.exit(1);
}
