import { expect, jest, test } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { AccessSweep } from './access-sweep.js';

function sweeper() {
  const sweep = jest.fn(async () => {});
  let notify = () => {};
  const service = new (class extends AccessSweep {
    protected sweep = sweep;
  })('Test', {
    onNotice: (_, listener) => {
      notify = () => listener('');
    },
  });
  return { service, sweep, notify };
}

test('a failed sweep is repeated in the next round, and a successful one is not', async () => {
  using warn = jest.spyOn(Logger.prototype, 'warn').mockReturnValue();
  const { service, sweep } = sweeper();
  sweep.mockRejectedValueOnce(new Error('the database is away'));
  for (let round = 0; round < 3; round++) await service.now();
  expect(sweep).toHaveBeenCalledTimes(2);
  expect(warn.mock.calls).toEqual([['the database is away']]);
});

test('a change of access during a sweep causes another sweep', async () => {
  const { service, sweep, notify } = sweeper();
  const first = service.now();
  notify();
  await first;
  for (let round = 0; round < 2; round++) await service.now();
  expect(sweep).toHaveBeenCalledTimes(2);
});
