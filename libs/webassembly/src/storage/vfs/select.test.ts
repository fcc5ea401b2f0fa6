import type { Endpoint } from '@drvs/drvmm-core';
import { beforeEach, expect, it } from '@jest/globals';
import { MAX_PIPE_BYTES } from '../../abi/file-limits.js';
import {
  PIPE_READER,
  PIPE_WRITER,
  POLL_HUNG_UP,
  POLL_NOTHING_YET,
  POLL_READ,
  POLL_READY,
  POLL_RESULT_BYTES,
  POLL_WRITE,
  SELECT_WAITS,
  VFS_PIPE,
  VFS_SELECT,
} from '../../abi/vfs-calls.js';
import { VfsHarness } from './testing/vfs-harness.js';

const [POLLER, WRITER, READER] = [100, 101, 102] as Endpoint[];
let system: VfsHarness;
let pipes: { reader: number; writer: number }[];

beforeEach(() => {
  system = new VfsHarness();
  system.vfs.control.attach(POLLER, { stdinPath: null, directories: [], ttyId: 8 });
  pipes = [0, 1].map(() => {
    const { words } = system.ask(POLLER, VFS_PIPE, {})!.message;
    return { reader: words[PIPE_READER], writer: words[PIPE_WRITER] };
  });
  for (const child of [WRITER, READER]) system.vfs.control.fork(POLLER, child);
});

/** Waits for both pipes. */
function watch(kind = POLL_READ): void {
  const pairs = pipes.flatMap(({ reader, writer }) => [kind === POLL_READ ? reader : writer, kind]);
  expect(
    system.ask(POLLER, VFS_SELECT, { [SELECT_WAITS]: 1 }, new Uint8Array(Int32Array.from(pairs).buffer)),
  ).toBeUndefined();
}

const states = () =>
  pipes.map((_, at) => system.replies.get(POLLER)?.data.readInt32LE(at * POLL_RESULT_BYTES + 4));

it('a select goes on waiting when a reader has taken what came', () => {
  watch();
  system.read(READER, pipes[1].reader);
  system.write(WRITER, pipes[1].writer, 'one');
  expect(system.replies.has(POLLER)).toBe(false);
  system.write(WRITER, pipes[1].writer, 'two');
  expect(states()).toEqual([POLL_NOTHING_YET, POLL_READY]);
  expect(system.vfs.state.waiting.pollers.size).toBe(0);
});

it('it is woken by room to write', () => {
  for (const { writer } of pipes) system.write(WRITER, writer, new Uint8Array(MAX_PIPE_BYTES));
  watch(POLL_WRITE);
  system.read(READER, pipes[0].reader);
  expect(states()).toEqual([POLL_READY, POLL_NOTHING_YET]);
});

it('it is woken by the end of the last writer', () => {
  system.close(POLLER, pipes[0].writer);
  watch();
  for (const child of [WRITER, READER]) system.vfs.control.detach(child);
  expect(states()).toEqual([POLL_HUNG_UP, POLL_NOTHING_YET]);
});

it.each([
  ['is cancelled', () => system.vfs.onCancelled(POLLER)],
  ['is overtaken by the next call', () => system.read(POLLER, pipes[0].reader)],
])('one that %s never gets a reply', (_how, giveUp) => {
  watch();
  giveUp();
  system.write(WRITER, pipes[1].writer, 'late');
  expect(system.replies.has(POLLER)).toBe(false);
});
