import { expect, test } from '@jest/globals';
import { TaskLimits } from './task-limits.js';

test.each([
  ['a new task keeps', true, 150],
  ['a task that is restored is free of', false, 1_000],
])("%s its person's cap when the memory is shared out before it runs", (_, isNew, memoryMiB) => {
  const written = [];
  const group = { create() {}, memoryBytes: () => 0, set: (limits) => written.push(limits.memoryMiB) };
  const task = { group, identity: { user: 'ana' }, wasStarted: false };
  const limits = new TaskLimits(group, () => [task]);
  limits.assume(1_000);
  limits.setCap({ outsideMemoryMiB: 150 });
  limits.admit(task, isNew);
  limits.share();
  expect(written).toEqual([memoryMiB, memoryMiB]);
});
