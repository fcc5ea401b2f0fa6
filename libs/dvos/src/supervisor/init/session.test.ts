// A task can replace its init, so the session must withstand any bytes. test/conformance/linux-init.test.ts has a real init.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { encodeFrame, Frame, FrameReader, PROTOCOL_VERSION, words } from './frames.js';
import { InitSession, OUTPUT_WINDOW_BYTES } from './session.js';

const HELLO = encodeFrame(Frame.hello, PROTOCOL_VERSION, words(0, 0));

function attached() {
  const seen = { output: 0, exits: 0, violations: [] as string[], requests: [] as string[][], closed: 0 };
  const session = new InitSession({
    output: (_, bytes) => {
      seen.output += bytes.length;
    },
    exit: () => void seen.exits++,
    violation: (reason) => void seen.violations.push(reason),
    request: (fields) => {
      seen.requests.push(fields);
      return new Promise(() => {});
    },
  });
  const reader = new FrameReader();
  session.attach((bytes) => {
    for (const [type] of reader.read(bytes)) if (type === Frame.close) seen.closed++;
  });
  return { session, seen };
}

test('any frames, split anywhere, end in at most one violation and never in an exception', async () => {
  const frame = fc
    .tuple(
      fc.constantFrom(...Object.values(Frame), Frame.open, Frame.data, Frame.data, Frame.credit, 0, 255),
      fc.oneof({ arbitrary: fc.nat(6), weight: 9 }, { arbitrary: fc.nat(), weight: 1 }),
      fc.oneof(fc.uint8Array({ maxLength: 12 }), fc.constant(words(2, 0x6100_0000).subarray(0, 6))),
    )
    .map(([type, argument, body]) => encodeFrame(type, argument, body));
  const piece = fc.oneof({ arbitrary: frame, weight: 30 }, { arbitrary: fc.uint8Array(), weight: 1 });
  await fc.assert(
    fc.property(fc.array(piece), fc.integer({ min: 1, max: 40 }), async (pieces, step) => {
      const { session, seen } = attached();
      const connection = session.connect(80).catch(() => null);
      const opening = [HELLO, encodeFrame(Frame.open, 4)];
      const bytes = Buffer.concat([...opening, ...pieces]);
      for (let offset = 0; offset < bytes.length; offset += step) {
        session.receive(bytes.subarray(offset, offset + step));
        await setImmediate();
      }
      session.close();
      await connection;
      expect(seen.violations.length).toBeLessThanOrEqual(1);
      expect(seen.exits).toBeLessThanOrEqual(1);
    }),
    { seed: 20, numRuns: 2_000 },
  );
}, 120_000);

test('frames come out as they went in, wherever the stream is split', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 30 })),
      fc.integer({ min: 1, max: 50 }),
      (bodies, step) => {
        const bytes = Buffer.concat(bodies.map((body, index) => encodeFrame(Frame.data, index, body)));
        const reader = new FrameReader();
        const read = [];
        for (let offset = 0; offset < bytes.length; offset += step) {
          for (const [, index, body] of reader.read(bytes.subarray(offset, offset + step)))
            read.push([index, [...body]]);
        }
        expect(read).toEqual(bodies.map((body, index) => [index, [...body]]));
      },
    ),
    { seed: 20, numRuns: 500 },
  );
}, 120_000);

test.each([
  ['a later version', [encodeFrame(Frame.hello, PROTOCOL_VERSION + 1, words(0, 0))], 'version'],
  ['a huge frame', [HELLO, words((Frame.data << 24) | 0xff_ffff, 1)], 'bytes'],
  ['an acknowledgment of frames that were not sent', [HELLO, encodeFrame(Frame.ack, 99)], 'out of range'],
  ['a second exit', [HELLO, encodeFrame(Frame.exit, 0), encodeFrame(Frame.exit, 0)], 'twice'],
])('%s is a violation', (_, frames, reason) => {
  const { session, seen } = attached();
  session.receive(Buffer.concat(frames));
  expect(seen.violations).toEqual([expect.stringContaining(reason)]);
});

test('paused output is limited to the window', () => {
  const { session, seen } = attached();
  session.pauseOutput(true);
  session.receive(HELLO);
  for (let count = 0; count < 100; count++) session.receive(encodeFrame(Frame.data, 1, Buffer.alloc(32_768)));
  expect(seen).toMatchObject({
    output: OUTPUT_WINDOW_BYTES,
    violations: [expect.stringContaining('credit')],
  });
});

test('requests are limited in size and number, and so are frames that the init never acknowledges', async () => {
  const { session, seen } = attached();
  session.receive(Buffer.concat([HELLO, encodeFrame(Frame.open, 4)]));
  await setImmediate();
  session.receive(encodeFrame(Frame.data, 4, words((2 << 20) + 1)));
  await setImmediate();
  expect(seen).toMatchObject({ closed: 1, requests: [], violations: [] });
  const flood = (from: number, length: number) =>
    session.receive(
      Buffer.concat(Array.from({ length }, (_, index) => encodeFrame(Frame.open, from + 2 * index))),
    );
  flood(6, 2_000);
  expect(seen.closed).toBeGreaterThan(2_000 - 512);
  flood(10_000, 100_000);
  expect(seen.violations).toEqual([expect.stringContaining('acknowledge')]);
}, 120_000);
