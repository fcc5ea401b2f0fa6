import { expect, test } from '@jest/globals';
import { dismissalOf } from './class-overtime.js';

const NOW = Date.UTC(2027, 2, 4, 11);
const ago = (minutes) => (minutes === null ? null : new Date(NOW - minutes * 60_000));

test.each([
  { active: null, ended: 0, canSuspend: true, hasPrograms: true, result: 'suspend' },
  { active: 4, ended: 0, canSuspend: true, hasPrograms: true, result: 'wait' },
  { active: 5, ended: 1, canSuspend: true, hasPrograms: true, result: 'suspend' },
  { active: 0, ended: 14, canSuspend: true, hasPrograms: true, result: 'wait' },
  { active: 0, ended: 15, canSuspend: true, hasPrograms: true, result: 'suspend' },
  { active: 0, ended: null, canSuspend: true, hasPrograms: true, result: 'suspend' },
  { active: null, ended: 600, canSuspend: false, hasPrograms: true, result: 'wait' },
  { active: null, ended: null, canSuspend: false, hasPrograms: true, result: 'wait' },
  { active: null, ended: 0, canSuspend: false, hasPrograms: false, result: 'stop' },
])(
  'a DRVM used $active minutes ago, $ended after its class (suspension: $canSuspend, programs: $hasPrograms): $result',
  ({ active, ended, result, ...drvm }) =>
    expect(dismissalOf({ ...drvm, activeAt: ago(active) }, ago(ended), NOW)).toBe(result),
);
