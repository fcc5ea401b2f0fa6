import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { encodeFrame } from '@drvs/contracts';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { execute } from '../execute.js';
import { Shell } from '../shell.js';
import { HttpPeer, json } from '../testing/http-peer.js';

let folder: string;
const at = (path: string): string => join(folder, path);
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-copy-'));
  for (const name of ['out', 'elsewhere']) mkdirSync(at(name));
});
afterEach(() => rmSync(folder, { recursive: true }));

const common = { mode: 0o755, modifiedMs: 0 };
const file = (path: string) => ({ ...common, path, kind: 'file', inline: true, size: 1 });
const directory = (path: string) => ({ ...common, path, kind: 'directory' });
const link = (path: string, target: string) => ({ ...common, path, kind: 'symlink', target });

/** Downloads the contents of directories from a server that lists these entries for them. */
async function download(trees: Record<string, { kind: string }[]>, target: string) {
  await using server = await HttpPeer.start(({ path, query }, response) => {
    const source = query.get('path')!;
    if (!path.endsWith('/tree'))
      return json(response, {
        path: source,
        kind: 'directory',
        size: 0,
        mode: 0o755,
        modifiedAt: new Date(0),
      });
    const entries = trees[source]!;
    const contents = Buffer.alloc(entries.filter(({ kind }) => kind === 'file').length, 'x');
    response.end(Buffer.concat([encodeFrame({ entries, next: null }), contents]));
  });
  const stderr = new PassThrough();
  const env = { DRVS_URL: server.url, DRVS_TOKEN: 'secret', DRVS_CONFIG: at('none.json') };
  using shell = new Shell(env, new PassThrough().end(), new PassThrough(), stderr);
  const code = await execute(shell, [
    'cp',
    '-r',
    ...Object.keys(trees).map((path) => `aula:${path}/.`),
    target,
  ]);
  return { code, stderr: await text(stderr.end()) };
}

test('nothing is written through a link that the download has made', async () => {
  const entries = [link('a', at('elsewhere')), file('a/one'), directory('a'), file('a/two'), file('b')];
  const { code, stderr } = await download({ '/tree': entries }, at('out'));
  expect([code, readdirSync(at('elsewhere')), readdirSync(at('out'))]).toEqual([1, [], ['a', 'b']]);
  expect(stderr).toContain('/tree/a/two was not copied: its directory was not copied');
});

test('a download that replaces the link to its own target stays in that target', async () => {
  symlinkSync('.', at('out/latest'));
  const trees = { '/first': [link('latest', at('elsewhere')), file('one')], '/second': [file('two')] };
  expect((await download(trees, at('out/latest'))).code).toBe(0);
  expect(readdirSync(at('elsewhere'))).toEqual([]);
  expect(readdirSync(at('out'))).toEqual(['latest', 'one', 'two']);
});

test('a listing with a path that leads out is refused', async () => {
  const { code, stderr } = await download({ '/tree': [file('../elsewhere/a')] }, at('out'));
  expect([code, readdirSync(at('elsewhere'))]).toEqual([1, []]);
  expect(stderr).toContain('the listing of /tree is malformed');
});

test('Linux keeps names apart that other systems refuse or confuse, also in a repeated download', async () => {
  const names = ['..\\a', 'Makefile', 'makefile', 'nul', 'e\u0301', '\u00e9'];
  for (const _ of [1, 2]) expect((await download({ '/tree': names.map(file) }, at('out'))).code).toBe(0);
  expect(names.map((name) => readFileSync(at(`out/${name}`), 'utf8'))).toEqual(names.map(() => 'x'));
});
