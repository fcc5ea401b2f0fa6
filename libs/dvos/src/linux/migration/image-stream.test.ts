import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CheckpointFile, LARGE_PROCESS_BYTES } from '@drvs/contracts';
import { afterAll, expect, test } from '@jest/globals';
import { ImageReceiver, sendImages } from './image-stream.js';

const scratch = mkdtempSync(join(tmpdir(), 'drvs-images-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));
const newFolder = () => mkdtempSync(join(scratch, 'node-'));

/** The GMAC of the one byte 1. */
const checksum = 'T44ukC5ikTiVAasjFMk/wg==';
const receiverIn = (folder: string) =>
  new ImageReceiver(folder, async ({ name, bytes }) => {
    appendFileSync(join(folder, name), '');
    return bytes;
  });

test('pages are sent while the dump is still writing, and all files arrive intact', async () => {
  const [source, target] = [newFolder(), newFolder()];
  const contents = {
    'pages-1.img': randomBytes(5_000),
    'pages-2.img': randomBytes(LARGE_PROCESS_BYTES + 300_000),
    'pages-3.img': Buffer.alloc(0),
    state: randomBytes(100),
  };
  writeFileSync(join(source, 'pages-1.img'), contents['pages-1.img']);
  writeFileSync(join(source, 'pages-2.img'), contents['pages-2.img'].subarray(0, LARGE_PROCESS_BYTES));
  const dump = Promise.withResolvers<CheckpointFile[]>();
  using receiver = receiverIn(target);

  const files = await sendImages(source, dump.promise, async (header, body) => {
    await receiver.write(header, body);
    if (header.offset + body.length !== LARGE_PROCESS_BYTES) return;
    for (const [name, bytes] of Object.entries(contents)) writeFileSync(join(source, name), bytes);
    dump.resolve(Object.entries(contents).map(([name, { length }]) => ({ name, bytes: length })));
  });
  await receiver.finish(files);

  for (const [name, bytes] of Object.entries(contents)) {
    expect(readFileSync(join(target, name)).equals(bytes)).toBe(true);
  }
}, 60_000);

test('a dump that fails ends the stream with its error', async () => {
  await expect(sendImages(newFolder(), Promise.reject(new Error('no')), async () => {})).rejects.toThrow(
    'no',
  );
});

test.each([
  { name: '../state', bytes: 1, offset: 0 },
  { name: 'files.img', bytes: 1, offset: 0 },
  { name: 'state\n', bytes: 1, offset: 0 },
  { name: 'state', bytes: -1, offset: 0 },
  { name: 'state', bytes: 0, offset: 0 },
  { name: 'state', bytes: 9, offset: 8 },
  null,
])('the chunk %j is refused, and nothing is written', async (header) => {
  const folder = newFolder();
  using receiver = receiverIn(folder);
  await expect(receiver.write(header && { ...header, checksum }, Buffer.of(1))).rejects.toThrow(
    'malformed checkpoint',
  );
  expect(readdirSync(folder)).toEqual([]);
});

test('a chunk that has changed on its way is refused', async () => {
  using receiver = receiverIn(newFolder());
  await expect(
    receiver.write({ name: 'state', bytes: 1, offset: 0, checksum }, Buffer.of(2)),
  ).rejects.toThrow('wrong checksum');
});

test('a target notices a flipped bit', async () => {
  const source = newFolder();
  writeFileSync(join(source, 'state'), randomBytes(100));
  const chunks = [];
  const keep = async (header, body) => void chunks.push({ header, body: Buffer.from(body) });
  await sendImages(source, Promise.resolve([{ name: 'state', bytes: 100 }]), keep);
  const [{ header, body }] = chunks;
  using receiver = receiverIn(newFolder());
  await expect(receiver.write(header, body.with(50, body[50] ^ 1))).rejects.toThrow('wrong checksum');
  await receiver.write(header, body);
});

test('a stream that differs from its final list is refused', async () => {
  using receiver = receiverIn(newFolder());
  await receiver.write({ name: 'state', bytes: 2, offset: 0, checksum }, Buffer.of(1));
  await expect(receiver.finish([{ name: 'state', bytes: 2 }])).rejects.toThrow('state is incomplete');
  await expect(receiver.finish([])).rejects.toThrow('not in its list');
});
