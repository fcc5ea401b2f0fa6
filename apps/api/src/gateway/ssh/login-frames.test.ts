import { Readable } from 'node:stream';
import { loginFrame } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { loginFrames } from './login-frames.js';

const read = (chunks) =>
  Array.fromAsync(loginFrames(Readable.from(chunks)), ({ type, body }) => [type, [...body]]);

test('frames are the same wherever the stream is cut', async () => {
  const frames = fc.array(fc.tuple(fc.nat(8), fc.array(fc.nat(255), { maxLength: 40 })));
  await fc.assert(
    fc.property(frames, fc.array(fc.nat(300)), async (sent, cuts) => {
      const bytes = Buffer.concat(sent.map(([type, body]) => loginFrame(type, Uint8Array.from(body))));
      const ends = [0, ...cuts.sort((a, b) => a - b), Number.POSITIVE_INFINITY];
      expect(await read(ends.slice(1).map((end, at) => bytes.subarray(ends[at], end)))).toEqual(sent);
    }),
    { seed: 1 },
  );
});

test('a frame that is too long ends the session', async () => {
  await expect(read([Buffer.of(1, 1), Buffer.of(0, 1)])).rejects.toThrow('broke its protocol');
});
