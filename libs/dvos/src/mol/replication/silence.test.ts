import { expect, it } from '@jest/globals';
import { DOUBTED_AFTER, SILENT_AFTER, Silence, SLOW_SILENT_AFTER } from './silence.js';

const rounds = (silence: Silence, count: number, watched = [1, 2]) =>
  Array.from({ length: count }, () => silence.round(watched));

it('doubts a node that stops responding, calls it silent once, and takes that back when it is heard', () => {
  const silence = new Silence();
  silence.heard(1);
  const verdicts = rounds(silence, 3 * SILENT_AFTER);
  expect(verdicts[DOUBTED_AFTER - 1]).toEqual({ doubted: [1], silent: [] });
  expect(verdicts[SILENT_AFTER - 1]).toEqual({ doubted: [], silent: [1] });
  // Node 2 has never responded: datagrams may not reach it at all.
  expect(verdicts.flatMap(({ silent }) => silent)).toEqual([1]);
  expect(silence.has(1)).toBe(true);
  silence.heard(1);
  expect(silence.has(1)).toBe(false);
});

it('holds nothing against a node that was not watched in between', () => {
  const silence = new Silence();
  silence.heard(1);
  rounds(silence, SILENT_AFTER - 1);
  rounds(silence, 1, [2]);
  rounds(silence, SILENT_AFTER);
  expect(silence.has(1)).toBe(false);
});

it('waits for a node that is alive but silent, up to a limit that starts again when it is heard', () => {
  const silence = new Silence();
  for (let stalls = 0; stalls < 2; stalls++) {
    silence.heard(1);
    let count = 0;
    for (; !silence.has(1) && count < 2 * SLOW_SILENT_AFTER; count++)
      for (const node of silence.round([1]).doubted) silence.seenAlive(node);
    expect(count).toBeGreaterThan(SLOW_SILENT_AFTER - SILENT_AFTER);
    expect(count).toBeLessThanOrEqual(SLOW_SILENT_AFTER);
  }
});
