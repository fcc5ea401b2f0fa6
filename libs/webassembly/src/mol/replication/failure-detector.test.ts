import { expect, it } from '@jest/globals';
import { DOUBTED_AFTER, FailureDetector, SILENT_AFTER, SLOW_SILENT_AFTER } from './failure-detector.js';

const rounds = (detector: FailureDetector, count: number, watched = [1, 2]) =>
  Array.from({ length: count }, () => detector.round(watched));

it('doubts a node that stops responding, calls it silent once, and takes that back when it is heard', () => {
  const detector = new FailureDetector();
  detector.heard(1);
  const verdicts = rounds(detector, 3 * SILENT_AFTER);
  expect(verdicts[DOUBTED_AFTER - 1]).toEqual({ doubted: [1], silent: [] });
  expect(verdicts[SILENT_AFTER - 1]).toEqual({ doubted: [], silent: [1] });
  // Node 2 has never responded: datagrams may not reach it at all.
  expect(verdicts.flatMap(({ silent }) => silent)).toEqual([1]);
  expect(detector.has(1)).toBe(true);
  detector.heard(1);
  expect(detector.has(1)).toBe(false);
});

it('holds nothing against a node that was not watched in between', () => {
  const detector = new FailureDetector();
  detector.heard(1);
  rounds(detector, SILENT_AFTER - 1);
  rounds(detector, 1, [2]);
  rounds(detector, SILENT_AFTER);
  expect(detector.has(1)).toBe(false);
});

it('waits for a node that is alive but silent, up to a limit that starts again when it is heard', () => {
  const detector = new FailureDetector();
  for (let stalls = 0; stalls < 2; stalls++) {
    detector.heard(1);
    let count = 0;
    for (; !detector.has(1) && count < 2 * SLOW_SILENT_AFTER; count++)
      for (const node of detector.round([1]).doubted) detector.seenAlive(node);
    expect(count).toBeGreaterThan(SLOW_SILENT_AFTER - SILENT_AFTER);
    expect(count).toBeLessThanOrEqual(SLOW_SILENT_AFTER);
  }
});
