import { constants } from 'node:os';
import { describe, expect, test } from '@jest/globals';
import { endingOfExit, endingOfSignal } from './ending.js';
import { SIGNALS, signalNamed } from './signals.js';

describe('signals', () => {
  test('have the numbers of Linux', () => {
    const known = constants.signals as Record<string, number | undefined>;
    for (const { name, number } of SIGNALS) {
      if (process.platform === 'linux' && known[name] !== undefined)
        expect([name, number]).toEqual([name, known[name]]);
    }
  });

  test.each(['TERM', 'SIGTERM', 'sigterm', '15'])('%s names SIGTERM', (text) => {
    expect(signalNamed(text)?.number).toBe(15);
  });

  test.each(['', 'FOO', '0', '99', '-9', '9x'])('"%s" names none', (text) => {
    expect(signalNamed(text)).toBeUndefined();
  });
});

describe('endings', () => {
  test('exit codes keep eight bits, signals show as 128 and their number', () => {
    expect(endingOfExit(0x1ff).exitCode).toBe(255);
    expect(endingOfExit(-1).exitCode).toBe(255);
    expect(endingOfSignal(9)).toEqual({ exitCode: 137, signal: 'SIGKILL', reason: null });
  });
});
