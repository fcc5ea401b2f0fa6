import { setImmediate as tick } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Deadline, KeyedQueue, poll, pollIntervalMs, SerialQueue, unlessAborted, within } from './index.js';

const HOUR_MS = 3_600_000;
const never = new Promise(() => {});

describe('Deadlines', () => {
  it('are polled less often as a wait gets long', () => {
    expect([0, 1_000, HOUR_MS].map((waitedMs) => pollIntervalMs(3, waitedMs))).toEqual([3, 20, 250]);
    expect(pollIntervalMs(500, HOUR_MS)).toBe(500);
  });

  it('have no time left once they have passed', () => {
    expect(new Deadline(-5)).toMatchObject({ hasPassed: true, remainingMs: 0 });
    expect(new Deadline(HOUR_MS).hasPassed).toBe(false);
  });

  it('poll returns the first value, zero included', async () => {
    const values = [false, null, undefined, 0, 1];
    expect(await poll(() => values.shift(), { timeoutMs: HOUR_MS, intervalMs: 1 })).toBe(0);
  });

  it('poll checks once more after a check that outlasted the deadline', async () => {
    let checks = 0;
    const check = async () => ++checks > 1 || within(150, never);
    expect(await poll(check, { timeoutMs: 100, intervalMs: 1 })).toBe(true);
    expect(await poll(() => false, { timeoutMs: 0, intervalMs: HOUR_MS })).toBeUndefined();
  });

  it("poll and unlessAborted throw the signal's reason", async () => {
    const abort = new AbortController();
    const { signal } = abort;
    const waits = Promise.allSettled([
      poll(() => false, { timeoutMs: HOUR_MS, intervalMs: HOUR_MS, signal }),
      unlessAborted(never, signal),
    ]);
    await tick();
    abort.abort('canceled');
    expect(await waits).toEqual(Array(2).fill({ status: 'rejected', reason: 'canceled' }));
    await expect(unlessAborted(Promise.resolve(1), signal)).rejects.toBe('canceled');
  });

  it('within gives the result, the failure or nothing', async () => {
    expect(await within(HOUR_MS, Promise.resolve(1))).toBe(1);
    await expect(within(HOUR_MS, Promise.reject('failed'))).rejects.toBe('failed');
    expect(await within(1, never)).toBeUndefined();
  });
});

describe('Serial queues', () => {
  it('run work in order, also after a failure', async () => {
    const queue = new SerialQueue();
    const order = [];
    const first = queue.run(async () => {
      await tick();
      order.push(1);
      throw new Error('first');
    });
    void queue.run(() => order.push(2));
    await queue.settled();
    await expect(first).rejects.toThrow('first');
    expect(order).toEqual([1, 2]);
  });

  it('keep keys apart, and forget a key without work', async () => {
    const queue = new KeyedQueue();
    const held = Promise.withResolvers();
    const order = [];
    void queue.run('a', () => held.promise);
    const last = queue.run('a', () => order.push('a'));
    await queue.run('b', () => order.push('b'));
    await tick();
    expect([queue.has('a'), queue.has('b')]).toEqual([true, false]);
    held.resolve();
    await last;
    await tick();
    expect([order, queue.has('a')]).toEqual([['b', 'a'], false]);
  });
});
