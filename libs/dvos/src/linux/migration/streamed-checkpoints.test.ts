import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { poll } from '@drvs/drvmm-core/async';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { PoolShell } from '../../supervisor/files/pool-shell.js';
import { SOURCES } from '../../supervisor/host/init-program.js';
import { StoredCheckpoints } from './stored-checkpoints.js';
import { StreamedCheckpoint } from './streamed-checkpoints.js';

jest.setTimeout(60_000);

const path = mkdtempSync(join(tmpdir(), 'drvs-state-'));
const [state, shell, copier] = [{ path, guard: (work) => work() }, new PoolShell(), join(path, 'copier')];
const copied = new StoredCheckpoints(state, shell);
const until = async (condition) =>
  expect(await poll(condition, { timeoutMs: 30_000, intervalMs: 5 })).toBe(true);

/** More than nine files of pages, since a glob sorts their names as text. */
const CONTENTS = [5_000_003, 0, ...Array(9).fill(4_096), 77].map((bytes) => randomBytes(bytes));
const FILES = CONTENTS.map(({ length }, at) => ({
  name: at === 11 ? 'state' : `pages-${at + 1}.img`,
  bytes: length,
}));

beforeAll(() => void execFileSync('cc', ['-o', copier, join(SOURCES, 'host/copy-pages.c')]));
afterAll(() => {
  shell.close();
  rmSync(path, { recursive: true });
});

function onNode(id = randomUUID()) {
  const folder = mkdtempSync(join(path, 'images-'));
  writeFileSync(join(folder, 'sent'), '');
  const checkpoint = new StreamedCheckpoint(state, shell, id, { copier, folder });
  return { id, folder, checkpoint, inPool: (name = '') => join(path, 'checkpoints', id, name) };
}

async function storedByCopy() {
  const node = onNode();
  for (const [at, { name }] of FILES.entries()) writeFileSync(join(node.folder, name), CONTENTS[at]);
  await copied.store(node.id, node.folder, { files: FILES });
  return node;
}

test('pages are copied while the dump writes them, in the format that earlier releases load', async () => {
  const { id, folder, checkpoint } = onNode();
  await checkpoint.write(0, async () => {
    writeFileSync(join(folder, 'pages-1.img'), CONTENTS[0].subarray(0, 1_000));
    await until(() => /^ +1 +1000$/.test(readFileSync(join(folder, 'sent'), 'utf8')));
    for (const [at, { name }] of FILES.slice(0, -1).entries())
      appendFileSync(join(folder, name), CONTENTS[at].subarray(at === 0 ? 1_000 : 0));
    writeFileSync(join(folder, 'state.part'), CONTENTS.at(-1));
    renameSync(join(folder, 'state.part'), join(folder, 'state'));
    return FILES;
  });
  await checkpoint.commit({ files: FILES });
  await checkpoint.verify(FILES);
  const target = onNode(id).folder;
  await copied.load(id, target);
  for (const [at, { name }] of FILES.entries())
    expect(readFileSync(join(target, name)).equals(CONTENTS[at])).toBe(true);
});

test('a checkpoint in the format of earlier releases loads without a copy of its pages', async () => {
  const { folder, checkpoint } = onNode((await storedByCopy()).id);
  await checkpoint.loadState(FILES);
  expect(readFileSync(join(folder, 'state'))).toEqual(CONTENTS.at(-1));
  expect(existsSync(join(folder, 'pages-1.img'))).toBe(false);
});

test.each([
  ['changed', 'pages-1.img', (file) => writeFileSync(file, 'damage', { flag: 'r+' })],
  ['truncated', 'pages-1.img', (file) => truncateSync(file, 4_096)],
  ['missing', 'pages-3.img', (file) => rmSync(file)],
  ['missing', 'state', (file) => rmSync(file)],
  ['missing', 'checksums', (file) => rmSync(file)],
])('a %s %s fails the read-back and the load', async (_how, name, damage) => {
  const { id, checkpoint, inPool } = await storedByCopy();
  damage(inPool(name));
  await expect(checkpoint.verify(FILES)).rejects.toThrow('different checkpoint');
  await expect(onNode(id).checkpoint.loadState(FILES)).rejects.toMatchObject({ code: 'StorageDamaged' });
});

test('a pool without room refuses before the dump begins', async () => {
  const dump = jest.fn();
  await expect(onNode().checkpoint.write(2 ** 52, dump)).rejects.toThrow(/the pool has \d+ MiB free/);
  expect(dump).not.toHaveBeenCalled();
});

test('a dump that is undone reports its own error, and leaves nothing in the pool', async () => {
  const { folder, checkpoint, inPool } = onNode();
  const dump = async () => {
    rmSync(join(folder, 'sent'));
    await until(() => !existsSync(inPool()));
    throw new Error('CRIU refuses');
  };
  await expect(checkpoint.write(0, dump)).rejects.toThrow('CRIU refuses');
});
