import { expect, test } from '@jest/globals';
import { LoadMeter, type Reading } from './load-meter.js';

const after = (busySeconds: number): Reading => ({
  cpuMs: 7_000 + 500 * busySeconds,
  disk: { readBytes: 1_024 * busySeconds, writtenBytes: 2_048 * busySeconds, operations: 0 },
  network: { sentBytes: 4_096 * busySeconds, receivedBytes: 0, heldTimes: 1, heldMs: 30 },
  ipc: { messages: 1_000 * busySeconds, latencyUs: 80 },
});

test('counters become rates that decay, and time at the quota adds up', () => {
  const meter = new LoadMeter();
  expect(meter.measure(after(0), 500, 0).cpuMilli).toBe(0);
  const limitedMs = { cpu: 2_000, disk: 0, network: 30 };
  expect(meter.measure(after(2), 500, 2_000)).toEqual({
    cpuMilli: 500,
    diskKiBps: 3,
    networkKiBps: 4,
    ipcPerSecond: 1_000,
    ipcLatencyUs: 80,
    limitedMs,
  });
  expect(meter.measure(after(2), 500, 6_000)).toMatchObject({
    ipcPerSecond: Math.round(1_000 / Math.E),
    limitedMs,
  });
  expect(meter.measure(after(-100), 500, 7_000).ipcPerSecond).toBe(0);
});
