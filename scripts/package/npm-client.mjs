// The package @drvs/client: JavaScript and declarations. @drvs/contracts is not a package of its own, so it is included.
import { execFile } from 'node:child_process';
import { glob, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { manifestOf } from './runtime.mjs';

const root = join(import.meta.dirname, '../..');

/**
 * @param {string[]} entries source files
 * @param {string} target gets a folder for each library
 */
async function compile(entries, target) {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'drvs-client-'));
  const compilerOptions = {
    noEmit: false,
    noCheck: true,
    declaration: true,
    rootDir: join(root, 'libs'),
    outDir: target,
    typeRoots: [join(root, 'node_modules/@types')],
  };
  const config = { extends: join(root, 'tsconfig.json'), compilerOptions, include: [], files: entries };
  await writeFile(join(folder.path, 'tsconfig.json'), JSON.stringify(config));
  const tsc = join(root, 'node_modules/typescript-native/bin/tsc');
  await promisify(execFile)(process.execPath, [tsc, '-p', folder.path]).catch((error) => {
    throw new Error(`@drvs/client does not compile:\n${error.stdout}${error.stderr}`);
  });
}

/** @param {string} folder gets the package's files */
export async function stageClient(folder) {
  const { version, license, engines } = await manifestOf('.');
  const { name, description, type, sideEffects, exports, dependencies } = await manifestOf('libs/client');
  const dist = join(folder, 'dist');
  const sourceOf = (path) => join(root, 'libs/client', path.replace('dist/', 'src/').replace(/\.js$/, '.ts'));
  await compile(Object.values(exports).map(sourceOf), dist);

  for await (const file of glob('client/**/*.{js,ts}', { cwd: dist })) {
    const path = join(dist, file);
    const contracts = relative(dirname(path), join(dist, 'contracts/src/index.js'));
    const code = (await readFile(path, 'utf8')).replaceAll(/(["'])@drvs\/contracts\1/g, `'${contracts}'`);
    // TypeScript 6 no longer loads @types/node unasked.
    await writeFile(path, file.endsWith('index.d.ts') ? `/// <reference types="node" />\n${code}` : code);
  }

  const needed = { ...dependencies, ...(await manifestOf('libs/contracts')).dependencies };
  delete needed['@drvs/contracts'];
  const manifest = {
    ...{ name, version, description, license, type, engines, sideEffects },
    exports: Object.fromEntries(
      Object.entries(exports).map(([key, path]) => [key, path.replace('dist/', 'dist/client/src/')]),
    ),
    dependencies: { ...needed, '@types/node': engines.node },
  };
  await writeFile(join(folder, 'package.json'), JSON.stringify(manifest, null, 2));
}
