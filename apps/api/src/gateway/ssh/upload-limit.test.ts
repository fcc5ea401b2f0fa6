import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { UploadLimit } from './upload-limit.js';

const INIT = Buffer.of(0, 0, 0, 5, 1, 0, 0, 0, 3);

function request(type: number, bytes: number, handle = 0): Buffer {
  const packet = Buffer.alloc(bytes, type);
  packet.writeUInt32BE(bytes - 4);
  packet.writeInt32BE(handle, 13);
  return packet;
}

test('only the writes past the disk limit lose their handle, however the requests are split', async () => {
  const session = (handle: number): Buffer =>
    Buffer.concat([
      INIT,
      request(6, 100),
      request(6, 100),
      request(6, 100, handle),
      request(6, 30, handle),
      request(4, 17),
      request(6, 30),
    ]);
  const property = fc.property(fc.array(fc.nat(386), { size: 'large' }), async (cuts) => {
    const sent = session(0);
    const starts = [0, ...cuts.toSorted((a, b) => a - b)];
    let [room, refusals] = [250, 0];
    const reserve = async (bytes: number): Promise<void> => {
      if (bytes > room) throw new DrvsError('InsufficientResources', 'full');
      room -= bytes;
    };
    const chunks = Readable.from(starts.map((start, nth) => sent.subarray(start, starts[nth + 1])));
    expect(await buffer(chunks.pipe(new UploadLimit(reserve, () => refusals++)))).toEqual(session(-1));
    expect(refusals).toBe(1);
  });
  await fc.assert(property);
});
