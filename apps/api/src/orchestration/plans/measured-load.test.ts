import type { ProcessRow } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { measuredLoad } from './measured-load.js';

const row = (
  pid: number,
  node: string,
  cpuMs: number,
  state: ProcessRow['state'] = 'running',
): ProcessRow => ({
  pid,
  ppid: 0,
  node,
  state,
  cpuMs,
  memoryBytes: 1_048_576,
  command: 'survey',
  endpoint: pid,
  startedAt: new Date(0).toISOString(),
  exitCode: null,
  signal: null,
});
const held = new Map([['node1', 1_000]]);
const wants = (before: ProcessRow[], after: ProcessRow[]) =>
  measuredLoad(before, after, 1_000, held).map(({ cpuMilli }) => cpuMilli);

describe('what processes want of the CPU', () => {
  test('is what they used, where they also waited for other things', () => {
    expect(wants([row(1, 'node1', 100, 'waiting')], [row(1, 'node1', 350)])).toEqual([250]);
  });

  test('is an equal share at least for those that are always ready, also on a host that is busy otherwise', () => {
    const before = [row(1, 'node1', 0), row(2, 'node1', 0), row(3, 'node1', 0, 'waiting')];
    const after = [row(1, 'node1', 40), row(2, 'node1', 60), row(3, 'node1', 10, 'waiting')];
    expect(wants(before, after)).toEqual([495, 495, 10]);
  });

  test('is together no more than the slice may have, though what was saved was used just now', () => {
    const before = [row(1, 'node1', 0), row(2, 'node1', 0)];
    expect(wants(before, [row(1, 'node1', 900), row(2, 'node1', 900)])).toEqual([500, 500]);
    expect(wants(before, [row(1, 'node1', 3_000), row(2, 'node1', 10)])).toEqual([667, 333]);
  });

  test('is never more than one vCPU, and nothing for what has ended or just begun', () => {
    const before = [row(1, 'node1', 0, 'waiting'), row(2, 'node1', 0)];
    const after = [row(1, 'node1', 4_000), row(2, 'node1', 500, 'zombie'), row(9, 'node1', 70)];
    expect(wants(before, after)).toEqual([1_000, 0]);
  });
});

test('a task or guest wants what it uses: little while it sleeps, and more than one CPU with threads', () => {
  const rows = (...times) => times.map((cpuMs, pid) => ({ pid, node: 'a', state: 'running', cpuMs }));
  const load = measuredLoad(rows(0, 0, 0), rows(0, 20, 2_500), 1_000, new Map([['a', 4_000]]), true);
  expect(load.map(({ cpuMilli }) => cpuMilli)).toEqual([0, 20, 2_500]);
});
