import { type Endpoint, SUSPENDED } from '@drvs/drvmm-core';
import { beforeEach, expect, it } from '@jest/globals';
import type { Caller } from '../../wasm/kernel/caller.js';
import { DirectGuest, DirectSystem } from '../../wasm/wasi/testing/direct-guest.js';
import { EarlyWrites, MAX_EARLY_WRITES } from './early-writes.js';

const [FILE, SOCKET, BATCH] = [4, 5, 7];
const [EARLY, LATE, DONE] = [1, 2, 3];
const [writer, other] = [100, 101].map(
  (endpoint) => new DirectGuest(new DirectSystem(), {}, { endpoint }),
) as [DirectGuest, DirectGuest];

let early: EarlyWrites;
let roused: Endpoint[];
let call: (caller: Caller, name: string, fd: number) => number;

beforeEach(() => {
  roused = [];
  early = new EarlyWrites({
    isContained: (caller) => caller === writer,
    rouse: (endpoint) => roused.push(endpoint),
  });
  const { dvos, wasi_snapshot_preview1: wasi } = early.guard({
    wasi_snapshot_preview1: {
      fd_write: ({ endpoint }, fd) => (early.admit(endpoint, fd, BATCH) ? EARLY : LATE),
      fd_sync: () => DONE,
    },
    wasi_unstable: {},
    dvos: { send: () => DONE },
  });
  call = (caller, name, fd) => (dvos[name] ?? wasi[name]!)(caller, fd as never);
});

it('lets a writer go on with its file, and send nothing until followers have the write', () => {
  expect([call(writer, 'fd_write', FILE), call(writer, 'fd_sync', FILE)]).toEqual([EARLY, DONE]);
  expect(call(other, 'send', FILE)).toBe(DONE);
  early.release(BATCH - 1);
  expect([call(writer, 'fd_write', SOCKET), call(writer, 'send', FILE)]).toEqual([SUSPENDED, SUSPENDED]);
  early.release(BATCH);
  expect(roused).toEqual([writer.endpoint]);
  expect(call(writer, 'send', FILE)).toBe(DONE);
});

it('reports when followers have a writer’s acknowledged writes', async () => {
  expect(early.unreleased(writer.endpoint)).toBeNull();
  call(writer, 'fd_write', FILE);
  const unreleased = early.unreleased(writer.endpoint)!.then(() => 'released');
  early.release(BATCH - 1);
  expect(await Promise.race([unreleased, new Promise((resolve) => setImmediate(resolve, 'held'))])).toBe(
    'held',
  );
  early.release(BATCH);
  expect(await unreleased).toBe('released');
});

it('keeps the end of a writer secret for as long', () => {
  const reported: string[] = [];
  call(writer, 'fd_write', FILE);
  early.ended(writer.endpoint, () => reported.push('writer'));
  early.ended(other.endpoint, () => reported.push('other'));
  early.release(BATCH);
  expect(reported).toEqual(['other', 'writer']);
});

it('replies late to a writer that is elsewhere, not contained, or too far ahead', () => {
  expect(early.admit(writer.endpoint, FILE, BATCH)).toBe(false);
  expect(call(other, 'fd_write', FILE)).toBe(LATE);
  const answers = Array.from({ length: MAX_EARLY_WRITES + 1 }, () => call(writer, 'fd_write', FILE));
  expect(answers.indexOf(LATE)).toBe(MAX_EARLY_WRITES);
  early.release(BATCH);
  expect(call(writer, 'fd_write', FILE)).toBe(EARLY);
});
