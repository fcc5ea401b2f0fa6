import { expect, test } from '@jest/globals';
import { CpuBoost } from './cpu-boost.js';

function boostOf(quotas) {
  const group = (name) => ({
    set: ({ cpuMilli }) => Object.assign(quotas, { [name]: cpuMilli }),
    clearCpu: () => delete quotas[name],
  });
  return new CpuBoost({ slice: group('slice'), tasks: group('tasks') }, (error) => {
    throw error;
  });
}

test('a slice has one more CPU until its last checkpoint ends, and its tasks only during a restore', async () => {
  const quotas = {};
  const boost = boostOf(quotas);
  boost.setQuota(250);
  for (const id of ['a', 'b']) boost.begin(id);
  expect(quotas).toEqual({ slice: 1_250, tasks: 250 });
  const restore = async () => {
    expect(quotas).toEqual({ slice: 1_250 });
    throw new Error('CRIU has failed');
  };
  await expect(boost.whileRestoring(restore)).rejects.toThrow('CRIU has failed');
  boost.end('a');
  boost.setQuota(500);
  expect(quotas).toEqual({ slice: 1_500, tasks: 500 });
  boost.end('b');
  expect(quotas).toEqual({ slice: 500 });
});

test('a restarted agent ends the boost of its predecessor', () => {
  const quotas = { slice: 1_250, tasks: 250 };
  boostOf(quotas).adopt(250);
  expect(quotas).toEqual({ slice: 250 });
});
