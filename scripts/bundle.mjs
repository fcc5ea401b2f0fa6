// Makes of each app what its processes run: few files instead of thousands, without what is never used. Most of the time
// that a process takes to start is Node's search for modules (docs/decisions/0016-bundles.md).
//
// Nothing is renamed or shortened, so that stack traces read well; with `node --enable-source-maps` they name the lines of
// the sources.
import { mkdir, readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { join, relative } from 'node:path';

const root = join(import.meta.dirname, '..');

/** What there is to start of each app (its file in dist/, and the source), and the libraries in it. */
export const apps = {
  'apps/api': {
    programs: {
      main: 'apps/api/src/main.ts',
      gateway: 'apps/api/src/gateway-main.ts',
      portal: 'apps/api/src/portal-main.ts',
      restore: 'apps/api/src/backups/control-plane/restore-main.ts',
    },
    libraries: ['contracts', 'drvmm-core', 'input', 'policy'],
  },
  'apps/node-agent': {
    programs: {
      main: 'apps/node-agent/src/main.ts',
      container: 'apps/node-agent/src/container/main.ts',
      loader: 'libs/webassembly/src/loader/main.ts',
      'image-converter': 'libs/dvos/src/host/images/converter/main.ts',
      'home-server': 'libs/dvos/src/supervisor/files/home-server-main.ts',
      'offline-files': 'libs/dvos/src/supervisor/files/offline-main.ts',
    },
    libraries: ['client', 'contracts', 'drvmm-core', 'dvos', 'input', 'policy', 'webassembly'],
  },
  'apps/cli': {
    programs: { main: 'apps/cli/src/main.ts', supervisor: 'apps/cli/src/stack/supervisor-main.ts' },
    libraries: ['client', 'contracts', 'drvmm-core', 'input', 'policy'],
    // An older Node.js must parse it, or its user sees a syntax error and not the refusal of node-version.ts.
    syntax: 'node18',
  },
  'libs/webassembly/bench': {
    programs: { main: 'libs/webassembly/bench/support/container-code.ts' },
    libraries: ['contracts', 'drvmm-core', 'dvos', 'webassembly'],
  },
};

/** Packages that look for files of their own beside them, and those that Nest loads only where somebody has them. */
const external = [
  /^@node-rs\/argon2$/,
  // ws masks frames with it where it has a build, ten times as fast as in JavaScript.
  /^bufferutil$/,
  /^msgpackr$/,
  /^ssh2$/,
  /^(pino|thread-stream)$/,
  /^@nestjs\/(microservices|websockets|platform-express)/,
  /^(class-validator|class-transformer|ts-morph|@apollo\/.*|@fastify\/(multipart|view)|@mercuriusjs\/gateway)$/,
];

/** Files that processes still running may yet load are kept for a day, and those of the last build for good. */
const KEPT_MS = 24 * 3_600_000;

/** `import.meta.url` stays what it would be if each source had a file of its own in dist/. */
const placed = (target) => ({
  name: 'placed',
  transform: {
    filter: { id: /\/(apps|libs)\/.*\.ts$/, code: 'import.meta.url' },
    handler(code, id) {
      // The checkout itself may be below a folder named src.
      const built = relative(root, id).replace('/src/', '/dist/').replace(/\.ts$/, '.js');
      const place = relative(target, join(root, built));
      return code.replaceAll('import.meta.url', `new URL(${JSON.stringify(place)}, import.meta.url).href`);
    },
  },
});

const IMPORT = /^import (?:(?:\* as )?(?<whole>[\w$]+),? )?(?<names>\{.*\})? ?from "(?<module>[^"]+)";$/gm;
const REQUIRE_BUILTIN =
  'import { createRequire as createBuiltinRequire } from "node:module"; const requireBuiltinModule = createBuiltinRequire(import.meta.url); ';

/**
 * Loads Node's own modules with `require`. An `import` evaluates all their lazy exports: that of `node:http` compiles
 * the whole of `fetch`, which doubles the time that a process takes to start. Each import stays on its line.
 */
const requiredBuiltins = {
  name: 'required-builtins',
  generateBundle(_options, files) {
    for (const chunk of Object.values(files).filter(({ type }) => type === 'chunk')) {
      let count = 0;
      chunk.code = chunk.code.replace(IMPORT, (line, whole, names, module) => {
        if (!isBuiltin(module)) return line;
        const targets = [whole, names?.replaceAll(' as ', ': ')].filter(Boolean);
        const declarations = targets.map((target) => `const ${target} = requireBuiltinModule("${module}");`);
        return (count++ === 0 ? REQUIRE_BUILTIN : '') + declarations.join(' ');
      });
    }
  },
};

/** @param {keyof typeof apps} app */
export async function bundle(app) {
  const { rolldown } = await import('rolldown');
  const target = join(root, app, 'dist');
  const draft = join(root, app, 'dist.part');
  const { programs, syntax } = apps[app];
  await rm(draft, { recursive: true, force: true });
  // One by one: of programs built together one may import what it needs from another, and so run that one, too.
  for (const [name, source] of Object.entries(programs)) {
    const build = await rolldown({
      cwd: root,
      tsconfig: join(root, 'tsconfig.json'),
      input: { [name]: source },
      platform: 'node',
      external,
      ...(syntax && { transform: { target: syntax } }),
      plugins: [placed(target), requiredBuiltins],
      // A schema that nobody asks is not made.
      treeshake: { manualPureFunctions: ['z'] },
      // V8 reads a module's constant from memory at each use; system calls use dozens.
      optimization: { inlineConst: { mode: 'all', pass: 3 } },
      // What is replaced above stays on its line.
      checks: { sourcemapBroken: false },
    });
    await build.write({
      dir: draft,
      format: 'esm',
      sourcemap: true,
      keepNames: true,
      // V8 scans all of the text at each start and keeps it in memory, at two bytes a character unless it is Latin-1.
      charset: 'ascii',
      comments: { legal: true, annotation: false, jsdoc: false },
      entryFileNames: '[name].js',
      chunkFileNames: '[name]-[hash].js',
    });
    await build.close();
  }
  await replace(target, draft, Object.keys(programs));
}

/** Renamed into place, programs last: a build that is interrupted leaves no half one. */
async function replace(target, draft, programs) {
  await mkdir(target, { recursive: true });
  const lastBuiltAt = (await stat(join(target, 'main.js')).catch(() => null))?.mtimeMs;
  const now = new Date();
  const made = await readdir(draft);
  const rank = (name) => (programs.includes(name.replace(/\.js$/, '')) ? 1 : 0);
  for (const name of made.toSorted((a, b) => rank(a) - rank(b))) {
    await utimes(join(draft, name), now, now);
    await rename(join(draft, name), join(target, name));
  }
  await rm(draft, { recursive: true });
  for (const name of await readdir(target)) {
    if (made.includes(name)) continue;
    const { mtimeMs } = await stat(join(target, name));
    if (mtimeMs !== lastBuiltAt && now.getTime() - mtimeMs > KEPT_MS)
      await rm(join(target, name), { recursive: true, force: true });
  }
}
