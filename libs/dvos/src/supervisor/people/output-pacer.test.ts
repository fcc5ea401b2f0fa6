import { afterEach, expect, jest, test } from '@jest/globals';
import { OutputPacer } from './output-pacer.js';

const MIB = 1_048_576;
afterEach(() => void jest.useRealTimers());

test('a person’s tasks take turns at 4 MiB/s after a burst, and a colleague’s task does not wait', () => {
  jest.useFakeTimers();
  const pacer = new OutputPacer();
  const [first, second, colleague] = [1, 2, 3].map(() => ({ isThrottled: false, pace() {}, mib: 0 }));
  pacer.charge(2_000, first, 16 * MIB);
  for (let ms = 0; ms < 10_000; ms += 5) {
    for (const task of [first, second].filter(({ isThrottled }) => !isThrottled)) {
      pacer.charge(2_000, task, MIB / 2);
      task.mib += 1 / 2;
    }
    jest.advanceTimersByTime(5);
  }
  pacer.charge(2_001, colleague, MIB);
  expect([first.mib, second.mib, colleague.isThrottled]).toEqual([20, 20, false]);
  for (let ms = 0; ms < 1_000; ms += 5) jest.advanceTimersByTime(5);
  expect([first.isThrottled, second.isThrottled]).toEqual([false, false]);
});
