import { expect, test } from '@jest/globals';
import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import { limitsAtLogin } from './user-limits.js';

test('limits at login are in the units of limits.conf, by the line that fits best, and raise no hard limit', () => {
  const text = `
    ana - nproc unlimited  # but for her
    * - nproc 10
    * soft cpu 2
    luis - cpu 1
    ana hard as 4
    ana - nofile 500
    ana - as -1
    # ana - cpu 9`;
  const present = { ...DEFAULT_TERMS.limits, files: { soft: 10, hard: 100 } };
  expect(limitsAtLogin(text, ['*', 'ana'], present)).toEqual({
    processes: { soft: null, hard: null },
    cpu: { soft: 120, hard: null },
    memory: { soft: 4096, hard: 4096 },
    files: { soft: 100, hard: 100 },
  });
});
