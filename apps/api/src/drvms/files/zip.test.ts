import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { expect, test } from '@jest/globals';
import { unzipSync } from 'fflate';
import { type ZipEntry, zipStream } from './zip.js';

const file = (name: string, content: ZipEntry['content']): ZipEntry => ({
  name,
  kind: 'file',
  mode: 0o644,
  modifiedMs: 0,
  content,
});
async function* each<T>(...items: (T | Error)[]): AsyncGenerator<T> {
  for (const item of items) {
    if (item instanceof Error) throw item;
    yield item;
  }
}

test('archives files and folders under names that stay inside the folder on Windows too', async () => {
  const piece = randomBytes(300_000);
  const entries = each<ZipEntry>(
    { ...file('año', undefined), kind: 'directory' },
    file('año/empty', Buffer.alloc(0)),
    file('año/large', each(piece, piece)),
    file('año/..\\..\\up', Buffer.from('a')),
    file('c:drive\n', Buffer.from('b')),
  );
  const files = unzipSync(await buffer(zipStream(entries)));
  expect(Object.keys(files)).toEqual(['año/', 'año/empty', 'año/large', 'año/..%5C..%5Cup', 'c%3Adrive%0A']);
  expect(Buffer.concat([piece, piece]).equals(files['año/large']!)).toBe(true);
});

test('fails instead of ending when a file or the listing fails', async () => {
  const lost = new Error('the node is lost');
  await expect(buffer(zipStream(each(file('a', each(Buffer.from('a'), lost)))))).rejects.toBe(lost);
  await expect(buffer(zipStream(each(file('a', Buffer.from('a')), lost)))).rejects.toBe(lost);
});

test('stops reading when its reader leaves', async () => {
  const closed = Promise.withResolvers<number>();
  async function* endless(): AsyncGenerator<ZipEntry> {
    let count = 0;
    try {
      for (;;) yield file(`${count++}`, randomBytes(1_000_000));
    } finally {
      closed.resolve(count);
    }
  }
  for await (const _chunk of zipStream(endless())) break;
  expect(await closed.promise).toBeLessThan(10);
});
