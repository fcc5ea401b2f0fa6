import { randomBytes } from 'node:crypto';
import { MAX_INPUT_BYTES, OUTPUT_WINDOW_BYTES } from '@drvs/contracts';
import { afterEach, expect, test } from '@jest/globals';
import { eventually } from '../../../test/support/stack.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';

let drvm: ProcessDrvm;
afterEach(() => drvm?.stop());

const followers = async () => (await drvm.call('container.status', {})).followers?.indexes.length;

test.each([
  ['a move of the primary', 1, () => drvm.call('home.move', { to: 1, requestKey: 'move' })],
  ['a failover', 2, () => drvm.kill(0)],
])(
  'a blocked writer and its unread input survive %s',
  async (_name, replicas, disturb) => {
    drvm = await startDrvm({ nodes: 3, replicas, lostAfterMs: 30_000 });
    if (replicas > 1) await eventually('a replica is in sync', followers, 60_000);
    const at = 2;
    const link = {
      path: 'link',
      kind: 'symlink',
      target: 'nowhere',
      mode: 0o777,
      modifiedMs: 1234.5,
    } as const;
    await drvm.call('file.writeTree', { path: '/tmp', entries: [link] });
    const input = randomBytes(12_000_000);
    const { pid } = await drvm.call('process.start', {
      program: '/bin/cat',
      node: 'node3',
      attach: { stdin: true },
    });
    const chunks: Buffer[] = [];
    const received = () => chunks.reduce((sum, { length }) => sum + length, 0);
    const onChunk = (_header: unknown, bytes: Buffer) => void chunks.push(bytes);
    const reading = drvm.call('process.output', { pid, follow: true, attached: true }, { at, onChunk });
    const writing = (async () => {
      for (let offset = 0; offset < input.length;) {
        await drvm.call('process.awaitInputRoom', { pid }, { at });
        const body = input.subarray(offset, offset + MAX_INPUT_BYTES);
        const request = { pid, offset, end: offset + body.length === input.length };
        const { nextOffset } = await drvm.call('process.input', request, { at, body });
        // As a client does whose response was lost.
        await drvm.call('process.input', request, { at, body });
        offset = nextOffset;
      }
    })();
    await eventually('the window is full', async () => received() >= OUTPUT_WINDOW_BYTES);
    await disturb();
    await drvm.call('process.list', {}, { at });
    expect(received()).toBeLessThanOrEqual(OUTPUT_WINDOW_BYTES + 65_536);
    await eventually(
      'all has arrived',
      async () => {
        await drvm.call('process.acknowledge', { pid, offset: received() }, { at });
        return received() >= input.length;
      },
      90_000,
    );
    await writing;
    expect(await reading).toMatchObject({ lost: 0, exit: { exitCode: 0 } });
    expect(Buffer.concat(chunks).equals(input)).toBe(true);
    expect((await drvm.call('file.readTree', { path: '/tmp' }, { at })).entries).toMatchObject([link]);
  },
  180_000,
);

test('a detached writer runs to its end, and the gap is reported', async () => {
  drvm = await startDrvm({ nodes: 1 });
  const { pid } = await drvm.call('process.start', {
    program: '/bin/head',
    args: ['-c', '20000000', '/dev/zero'],
    attach: {},
  });
  await drvm.call('process.detach', { pid });
  expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  let received = 0;
  const { lost } = await drvm.call(
    'process.output',
    { pid },
    {
      onChunk: (_header, { length }) => {
        received += length;
      },
    },
  );
  expect(lost).toBeGreaterThan(0);
  expect(lost + received).toBe(20_000_000);
});
