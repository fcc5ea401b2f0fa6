import type { ProcessRow } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { type MigrationTarget, previewMigration } from './migration-preview.js';

const MIB = 1 << 20;
const ROOMY: MigrationTarget = {
  node: 'node2',
  isRunning: true,
  isClosed: false,
  cpuMilli: 1000,
  usedCpuMilli: 0,
  memoryMiB: 100,
  usedMemoryMiB: 20,
};
const process = (pid: number, more: Partial<ProcessRow> = {}): ProcessRow =>
  ({ pid, node: 'node1', state: 'running', memoryBytes: 4 * MIB, ...more }) as ProcessRow;

const codes = (processes: ProcessRow[], target: Partial<MigrationTarget> = {}) =>
  previewMigration(
    processes,
    processes.map(({ pid }) => pid),
    { ...ROOMY, ...target },
  ).checks.map(({ code, isStop }) => [code, isStop]);

describe('the preview of a migration', () => {
  it('adds up what moves, each process once', () => {
    const one = previewMigration([process(1), process(2)], [1], ROOMY);
    const two = previewMigration([process(1), process(2)], [1, 2, 2], ROOMY);
    expect(one).toMatchObject({ to: 'node2', bytes: 4 * MIB, checks: [] });
    expect(two.bytes).toBe(8 * MIB);
    expect(two.pauseMs).toBeCloseTo(2 * one.pauseMs);
  });

  it.each([
    ['has ended', process(1, { state: 'zombie' }), {}, 'gone'],
    ['is there already', process(1, { node: 'node2' }), {}, 'already-there'],
    ['would find no memory', process(1, { memoryBytes: 81 * MIB }), {}, 'no-memory'],
    ['would find nobody', process(1), { isRunning: false }, 'not-running'],
    ['would find a closed door', process(1), { isClosed: true }, 'closed'],
  ])('says what stops a process that %s', (_, subject, target, code) => {
    expect(codes([subject], target)).toEqual([[code, true]]);
  });

  it('warns of a busy node, and lets it be', () => {
    expect(codes([process(1)], { usedCpuMilli: 950 })).toEqual([['busy', false]]);
  });
});
