import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { listSegments, OutputLog } from './output-log.js';

jest.setTimeout(120_000);
const MIB = 1_048_576;

let state: { path: string; guard: (work) => Promise<never> };
beforeEach(async () => {
  state = { path: await mkdtemp(join(tmpdir(), 'drvs-state-')), guard: (work) => work() };
  jest.spyOn(console, 'error').mockImplementation(() => {});
});
afterEach(async () => {
  jest.restoreAllMocks();
  await rm(state.path, { recursive: true, force: true });
});

describe('an output log', () => {
  beforeEach(() => listSegments(state));

  async function readAll(log, from = 0) {
    const pieces = [];
    for (let next = from; ;) {
      const more = await log.read(next);
      if (more.length === 0) return pieces;
      pieces.push(...more);
      next = more.at(-1).offset + more.at(-1).bytes.length;
    }
  }
  const bytesOf = (pieces) =>
    pieces.flatMap(({ stream, bytes }) => [...bytes].map((byte) => `${stream} ${byte}`));
  async function reopen(pid) {
    const log = new OutputLog(state, pid, (await listSegments(state)).get(pid));
    await log.findEnd();
    return log;
  }

  test('returns both streams in order from any offset, before and after a restart', async () => {
    let pid = 0;
    const write = fc.record({
      stream: fc.constantFrom('stdout', 'stderr'),
      bytes: fc.uint8Array({ minLength: 1 }),
      flush: fc.boolean(),
    });
    const property = fc.property(fc.array(write), fc.nat(40), async (writes, from) => {
      const log = new OutputLog(state, ++pid);
      for (const { stream, bytes, flush } of writes) {
        log.append(stream, bytes);
        if (flush) await log.flush();
      }
      expect(bytesOf(await readAll(log, from))).toEqual(bytesOf(writes).slice(from));
      await log.flush();
      expect(bytesOf(await readAll(await reopen(pid), from))).toEqual(bytesOf(writes).slice(from));
    });
    await fc.assert(property, { seed: 1, numRuns: 40 });
  });

  test('reads any damaged segment as a run of bytes from its start', async () => {
    const part = fc.oneof(fc.uint8Array(), fc.constant([0xa1, 0, 0, 0, 2]), fc.constant([0xa2, 0, 0, 0, 0]));
    const property = fc.property(fc.array(part), async (parts) => {
      await writeFile(
        join(state.path, 'output', '1.0'),
        Buffer.concat(parts.map((each) => Buffer.from(each))),
      );
      const log = await reopen(1);
      const { length } = bytesOf(await readAll(log));
      expect(log.end).toBe(length);
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });

  test('continues after a record that a crash cut short', async () => {
    const log = new OutputLog(state, 1);
    log.append('stdout', Buffer.from('one'));
    log.append('stderr', Buffer.from('two'));
    await log.flush();
    await truncate(join(state.path, 'output', '1.0'), 14);
    const next = await reopen(1);
    next.append('stdout', Buffer.from('three'));
    await next.flush();
    expect(String(Buffer.concat((await readAll(await reopen(1))).map(({ bytes }) => bytes)))).toBe(
      'onethree',
    );
  });

  test('keeps the last 8 MiB, and all that its client has not acknowledged', async () => {
    const log = new OutputLog(state, 1);
    log.retain(MIB);
    for (let count = 0; count < 12; count++) {
      log.append('stdout', Buffer.alloc(MIB));
      await log.flush();
    }
    expect((await log.read(0))[0].offset).toBe(MIB);
    log.retain(Number.POSITIVE_INFINITY);
    log.append('stdout', Buffer.alloc(MIB));
    await log.flush();
    expect((await log.read(0))[0].offset).toBe(5 * MIB);
    expect(await readdir(join(state.path, 'output'))).toHaveLength(8);
    await log.clear();
    expect(await readdir(join(state.path, 'output'))).toEqual([]);
  });

  test('that is kept whole holds its writer while the pool refuses, and then stores everything', async () => {
    const log = Object.assign(new OutputLog(state, 1), { isWhole: true });
    const { guard } = state;
    state.guard = () => Promise.reject(new Error('the pool is full'));
    log.append('stdout', Buffer.alloc(MIB));
    await log.flush();
    expect(log.isBehind).toBe(true);
    state.guard = guard;
    await log.flush();
    expect([log.isBehind, (await reopen(1)).keptBytes]).toEqual([false, MIB]);
  });

  test('holds what the pool refuses until its client has it, and then shows a gap', async () => {
    const log = new OutputLog(state, 1);
    const { guard } = state;
    log.retain(0);
    for (const [text, isRefused] of [
      ['ab', false],
      ['cd', true],
      ['ef', false],
    ]) {
      state.guard = isRefused ? () => Promise.reject(new Error('the pool is full')) : guard;
      log.append('stdout', Buffer.from(text));
      await log.flush();
    }
    const shown = async () =>
      (await readAll(log)).map(({ offset, bytes }) => `${offset} ${Buffer.from(bytes)}`);
    expect(await shown()).toEqual(['0 ab', '2 cd', '4 ef']);
    log.retain(6);
    expect(await shown()).toEqual(['0 ab', '4 ef']);
  });
});
