import { expect, test } from '@jest/globals';
import { Allowances, limitSecondsOf } from './queue-limits.js';

const demand = (user, cpus, licenses = {}) => ({ user, cpus, gpus: 0, licenses });

test('an array gets as many jobs as its person’s CPUs allow', () => {
  const allowances = new Allowances({ maxCpus: 8 });
  allowances.hold(demand('ana', 2));
  expect(allowances.take(demand('ana', 2), 100).count).toBe(3);
  expect(allowances.take(demand('ana', 1), 1)).toEqual({ count: 0, reason: 'QOSMaxCpuPerUserLimit' });
  expect(allowances.take(demand('beto', 8), 2).count).toBe(1);
});

test('small jobs do not take the licenses for which a large one waits', () => {
  const allowances = new Allowances({ licenses: [{ name: 'matlab', count: 3 }] });
  allowances.hold(demand('ana', 1, { matlab: 1 }));
  expect(allowances.take(demand('beto', 1, { matlab: 3 }), 1).reason).toBe('Licenses');
  expect(allowances.take(demand('ana', 1, { matlab: 1 }), 1).reason).toBe('Licenses');
  expect(allowances.take(demand('ana', 1), 1).count).toBe(1);
});

test('a job beyond a lowered limit holds up no other', () => {
  const allowances = new Allowances({ maxCpus: 2 });
  expect(allowances.take(demand('ana', 4), 1).count).toBe(0);
  expect(allowances.take(demand('ana', 2), 1).count).toBe(1);
});

test('the longest time is the default where there is no other', () => {
  expect(limitSecondsOf({}, undefined)).toBeUndefined();
  expect(limitSecondsOf({ maxMinutes: 2 }, undefined)).toBe(120);
  expect(limitSecondsOf({ maxMinutes: 2, defaultMinutes: 1 }, undefined)).toBe(60);
  expect(() => limitSecondsOf({ maxMinutes: 2 }, 121)).toThrow('The longest is 00:02:00');
});
