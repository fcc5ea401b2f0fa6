import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { Turns } from './turns.js';

test('tasks that must be alone wait for the others and for each other, and no new turn begins meanwhile', async () => {
  const turns = new Turns(new AbortController().signal);
  const working = new Set();
  const begin = (name, isAlone) => {
    const { promise, resolve } = Promise.withResolvers();
    const task = { name };
    void turns.take(task, async () => {
      await settle();
      if (isAlone) await turns.alone(task);
      working.add(name);
      await promise;
      working.delete(name);
    });
    return resolve;
  };
  const after = async (end) => {
    end();
    for (let round = 0; round < 3; round++) await settle();
    return [...working];
  };

  const [plain, first, second] = [begin('plain'), begin('first', true), begin('second', true)];
  expect(await after(() => {})).toEqual(['plain']);
  begin('late');
  expect(await after(plain)).toEqual(['first']);
  expect(await after(first)).toEqual(['second']);
  expect(await after(second)).toEqual(['late']);
});
