import { buffer } from 'node:stream/consumers';
import { describe, expect, test } from '@jest/globals';
import { readPieces } from './file-pieces.js';

/** One MiB for each letter. */
const contentOf = (letters: string): Buffer =>
  Buffer.concat([...letters].map((letter) => Buffer.alloc(1_048_576, letter)));

/** @param stateAt the file's contents at each call */
async function download(stateAt: (call: number) => string, hasVersions = true) {
  let calls = 0;
  const pieces = await readPieces(async ({ offset, length }) => {
    const state = stateAt(calls++);
    const file = contentOf(state);
    const result = {
      size: file.length,
      eof: offset + length >= file.length,
      version: hasVersions ? state : undefined,
    };
    return { result, body: file.subarray(offset, offset + length) };
  }, '/f');
  return { bytes: await buffer(pieces), calls };
}

test('an unchanged file is read once', async () => {
  const { bytes, calls } = await download(() => 'abc');
  expect([bytes.equals(contentOf('abc')), calls]).toEqual([true, 3]);
});

describe.each([true, false])('from a container that reports versions: %s', (hasVersions) => {
  test.each([
    ['replaced', ['abc', 'xyz']],
    ['replaced before its last piece', ['abc', 'abc', 'axy']],
    ['emptied', ['abc', '']],
    ['replaced and put back', ['abc', 'xyz', 'abc']],
    ['extended and then replaced', ['abcde', 'abcdef', 'abcdef', 'abcdef', 'uvwxyz']],
  ])('the download of a file that is %s fails', async (_, states) => {
    await expect(download((call) => states[call] ?? states.at(-1), hasVersions)).rejects.toThrow(
      '/f was replaced or rewritten',
    );
  });

  test('the download of a log that grows faster than it is read ends', async () => {
    const { bytes } = await download((call) => `ab${'cc'.repeat(call)}`, hasVersions);
    expect(bytes.equals(contentOf(hasVersions ? 'abcc' : 'ab'))).toBe(true);
  });
});
