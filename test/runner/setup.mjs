// Runs in each worker of Jest before its first test file: from here on Node itself loads the TypeScript sources.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { registerHooks, setSourceMapsSupport } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { transformSync, version } from '@swc/core';
import fc from 'fast-check';

const root = fileURLToPath(new URL('../..', import.meta.url));
const cache = join(root, '.cache/test-modules');
const settings = version + readFileSync(join(root, '.swcrc'), 'utf8');
const globals = new URL('globals.mjs', import.meta.url).href;
const isSource = (url) => url !== undefined && /\.ts(\?|$)/.test(url) && !url.includes('/node_modules/');

/** Subpaths whose folder in src/ has another name. */
const FOLDERS = { '@drvs/dvos/loader': 'webassembly/loader' };

/** `@drvs/x` is libs/x/src/index.ts, `@drvs/x/y` is libs/x/src/y/index.ts. */
function sourceOfLibrary(specifier) {
  const [, library, door] = /^@drvs\/([^/]+)(?:\/(.+))?$/.exec(specifier) ?? [];
  if (library === undefined) return null;
  const path = join(root, 'libs', library, 'src', FOLDERS[specifier] ?? door ?? '', 'index.ts');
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
    const { code } = transformSync(source, { filename: path, configFile: join(root, '.swcrc') });
    mkdirSync(cache, { recursive: true });
    writeFileSync(`${kept}.${process.pid}`, code);
    renameSync(`${kept}.${process.pid}`, kept);
    return code;
  }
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
      const library = sourceOfLibrary(specifier);
      if (library !== null) return { url: library, format: 'module', shortCircuit: true };
      if (specifier.startsWith('.')) {
        // The portal's bundler wants no ending.
        const url = new URL(specifier.replace(/(\.js)?$/, '.ts'), context.parentURL);
        if (existsSync(fileURLToPath(url))) return { url: url.href, format: 'module', shortCircuit: true };
      }
    }
    return next(specifier, context);
  },
  load(url, context, next) {
    if (!isSource(url)) return next(url, context);
    return { format: 'module', source: compiled(url), shortCircuit: true };
  },
});
