import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { changesFor } from '../../scripts/version.mjs';
import { ROOT } from '../support/stack.js';

const read = (path: string) => JSON.parse(readFileSync(join(ROOT, path), 'utf8'));
const manifest = read('package.json');
const { packages } = read('package-lock.json');

test('every copy of the version is that of package.json; `node scripts/version.mjs` updates them', () => {
  expect([...changesFor(manifest.version).keys()]).toEqual([]);
});

test('a new version reaches every manifest, the lock file, the references and `uname`', () => {
  const changes = changesFor('99.0.0');
  const manifests = execFileSync('git', ['ls-files', '*/package.json', '*/Cargo.toml'], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  expect([...changes.keys()]).toEqual(
    expect.arrayContaining([
      ...manifests.trim().split('\n'),
      ...['apps/api/openapi.json', 'docs/api/README.md', 'libs/webassembly/src/guest/userland/system.ts'],
    ]),
  );
  const changed = JSON.parse(changes.get('package-lock.json')).packages;
  for (const path of Object.keys(packages)) {
    const version = path.includes('node_modules/') ? packages[path].version : '99.0.0';
    expect([path, changed[path].version]).toEqual([path, version]);
  }
});

test('the install script of every dependency is denied', () => {
  const names = Object.keys(packages)
    .filter((path) => path !== '' && packages[path].hasInstallScript)
    .map((path) => path.split('node_modules/').at(-1));
  expect(manifest.allowScripts).toEqual(Object.fromEntries(names.map((name) => [name, false])));
});

test('the npm package fetches, for other architectures, the argon2 that the API is built with', () => {
  const name = '@node-rs/argon2';
  expect(manifest.optionalDependencies).toEqual({ [name]: read('apps/api/package.json').dependencies[name] });
});
