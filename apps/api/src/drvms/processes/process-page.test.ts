import type { ProcessRow } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { type ProcessSearch, processPage } from './process-page.js';

const ROWS = Array.from(
  { length: 10_001 },
  (_, at): ProcessRow => ({
    pid: at + 1,
    ppid: 0,
    node: `node${(at % 3) + 1}`,
    state: 'waiting',
    cpuMs: at % 100,
    memoryBytes: 65_536,
    command: at === 0 ? 'Crowd' : 'sleep',
    endpoint: at,
    startedAt: '2026-12-24T00:00:00Z',
    exitCode: null,
    signal: null,
  }),
);
const ask = (more: Partial<ProcessSearch> = {}) => {
  const page = processPage(ROWS, { words: '', order: 'pid', after: 0, first: 3, pid: null, ...more });
  return { ...page, processes: page.processes.map(({ pid }) => pid), chosen: page.chosen?.pid ?? null };
};

describe('A page of processes', () => {
  it('has so many rows as were asked for, and says how many there are', () =>
    expect(ask({ after: 9_999 })).toEqual({
      all: 10_001,
      found: 10_001,
      processes: [10_000, 10_001],
      chosen: null,
    }));

  it('finds by pid, by node, and by a part of the command in whatever case', () => {
    expect(ask({ words: '77' })).toMatchObject({ found: 1, processes: [77] });
    expect(ask({ words: 'node2' })).toMatchObject({ found: 3334, processes: [2, 5, 8] });
    expect(ask({ words: 'crow' })).toMatchObject({ found: 1, processes: [1] });
  });

  it('has first who uses most, and those alike by their pids', () =>
    expect(ask({ order: 'cpu' }).processes).toEqual([100, 200, 300]));

  it('includes the selected process wherever it sorts', () =>
    expect(ask({ words: 'crowd', pid: 9_000 })).toMatchObject({ processes: [1], chosen: 9_000 }));
});
