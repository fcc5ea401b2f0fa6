// Runs in each worker of Jest before its first test file: from here on Node itself loads the TypeScript sources.
import { createHash, hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { registerHooks, setSourceMapsSupport } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { transformSync, version } from '@swc/core';
import * as fc from 'fast-check';

const root = fileURLToPath(new URL('../..', import.meta.url));
const cache = join(root, '.cache/test-modules');
const TSX = {
  jsc: { parser: { syntax: 'typescript', tsx: true }, transform: { react: { runtime: 'automatic' } } },
};
const settings = version + JSON.stringify(TSX) + readFileSync(join(root, '.swcrc'), 'utf8');
const globals = new URL('globals.mjs', import.meta.url).href;
const portal = pathToFileURL(join(root, 'apps/portal/src/')).href;
const componentSetup = new URL('../portal/support/each-file.ts', import.meta.url).href;
const isSource = (url) => url !== undefined && /\.tsx?(\?|$)/.test(url) && !url.includes('/node_modules/');

/** Next.js has no `exports`, and its bundler chooses the App Router's `dynamic`. */
const NEXT_MODULES = {
  'next/dynamic': 'next/dist/shared/lib/app-dynamic.js',
  'next/link': 'next/link.js',
  'next/navigation': 'next/navigation.js',
};

/** `@drvs/x` is libs/x/src/index.ts, `@drvs/x/y` is libs/x/src/y/index.ts. */
function sourceOfLibrary(specifier) {
  const [, library, door] = /^@drvs\/([^/]+)(?:\/(.+))?$/.exec(specifier) ?? [];
  if (library === undefined) return null;
  const path = join(root, 'libs', library, 'src', door ?? '', 'index.ts');
  return existsSync(path) ? pathToFileURL(path).href : null;
}

/** The JavaScript of a source file, made by swc once for each content. */
function compiled(url) {
  const path = fileURLToPath(url.replace(/\?.*$/, ''));
  const source = readFileSync(path, 'utf8');
  const key = createHash('sha1').update(settings).update(path).update(source).digest('hex');
  const kept = join(cache, `${key}.mjs`);
  try {
    return readFileSync(kept, 'utf8');
  } catch {
    const options = { filename: path, configFile: join(root, '.swcrc'), ...(path.endsWith('x') && TSX) };
    const { code } = transformSync(source, options);
    mkdirSync(cache, { recursive: true });
    writeFileSync(`${kept}.${process.pid}`, code);
    renameSync(`${kept}.${process.pid}`, kept);
    return code;
  }
}

/** The source file that a relative import or the portal's `@/` names. The portal's bundler wants no ending. */
function sourceOfPath(specifier, parent) {
  const path = specifier.replace(/^@\//, portal).replace(/\.js$/, '');
  const urls = ['.ts', '.tsx'].map((ending) => new URL(path + ending, parent));
  return urls.find((url) => existsSync(url))?.href ?? null;
}

/** What the portal's bundler makes of a file that is no script. Each class of a style sheet keeps its name. */
function assetModule(url) {
  if (url.endsWith('.css')) return 'export default new Proxy({}, { get: (_, name) => name });';
  if (url.startsWith(portal) && url.endsWith('.json'))
    return `export default ${readFileSync(new URL(url), 'utf8')}`;
  return null;
}

/** A `.test.tsx` file has a DOM before its first import. */
function sourceModule(url) {
  if (!new URL(url).pathname.endsWith('.test.tsx')) return compiled(url);
  return `import "${componentSetup}?for=${hash('sha1', url)}";${compiled(url)}`;
}

// Property tests try the same cases in every run, unless another seed is given.
fc.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 1), includeErrorInReport: true });

setSourceMapsSupport(true);
registerHooks({
  resolve(specifier, context, next) {
    if (isSource(context.parentURL)) {
      if (specifier === '@jest/globals') {
        return {
          url: `${globals}?for=${encodeURIComponent(context.parentURL)}`,
          format: 'module',
          shortCircuit: true,
        };
      }
      if (specifier in NEXT_MODULES) return next(NEXT_MODULES[specifier], context);
      const url = /^(\.|@\/)/.test(specifier)
        ? sourceOfPath(specifier, context.parentURL)
        : sourceOfLibrary(specifier);
      if (url !== null) return { url, format: 'module', shortCircuit: true };
    }
    return next(specifier.replace(/^@\//, portal), context);
  },
  load(url, context, next) {
    const source = isSource(url) ? sourceModule(url) : assetModule(url);
    return source === null ? next(url, context) : { format: 'module', source, shortCircuit: true };
  },
});
