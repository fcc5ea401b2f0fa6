import { randomBytes } from 'node:crypto';
import { MAX_RIDING_BYTES, SUSPENDED, SYSTASK, VFS } from '@drvs/drvmm-core';
import { expect, it } from '@jest/globals';
import { BatchChannel } from './batch-channel.js';
import { decodeEntries, encodeEntries, type LogEntry } from './log.js';
import { NO_BYTES } from './reply-cache.js';

const request = (length: number): LogEntry => ({
  kind: 'asked',
  server: VFS,
  at: Date.UTC(2030, 0),
  sequence: length,
  result: SUSPENDED,
  message: randomBytes(64),
  data: new Uint8Array(randomBytes(length)),
});

it('brings batches of any size to a follower as they were, and its acknowledgements back', () => {
  const batches: LogEntry[][] = [
    [],
    [request(0), { kind: 'home', rows: [['entry 1', null]] }, request(9)],
    [request(MAX_RIDING_BYTES), request(MAX_RIDING_BYTES)],
  ];
  const answers: unknown[] = [];
  const channels: BatchChannel[] = [0, 1].map(
    (index) =>
      new BatchChannel({
        post(peer, message, data = NO_BYTES) {
          message.words[0] = SYSTASK(index);
          channels[peer]!.receive(message, data.slice());
        },
        take(_peer, number, bytes) {
          expect(decodeEntries(bytes)).toEqual(batches[number]);
          return number > 0;
        },
        acknowledged: (...response) => answers.push(response),
      }),
  );
  for (const [number, entries] of batches.entries()) channels[0]!.send(1, number, encodeEntries(entries));
  expect(answers).toEqual([
    [1, 0, false],
    [1, 1, true],
    [1, 2, true],
  ]);
  expect(() => decodeEntries(encodeEntries([request(9)]).subarray(0, -1))).toThrow('truncated');
});
