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

/** Begins turns that never end. @returns those of the tasks that have got one */
async function admitted(turns, tasks) {
  const begun = [];
  for (const task of tasks) void turns.take(task, () => new Promise(() => begun.push(task)));
  await settle();
  return begun;
}

test('each node has four turns, and a move takes one on its source and one on its target', async () => {
  const turns = new Turns(new AbortController().signal);
  const moves = (index, destination) => Array.from({ length: 5 }, () => ({ index, destination }));
  expect(await admitted(turns, [...moves(0, 1), ...moves(2, 3)])).toHaveLength(8);
  expect(await admitted(turns, [{ index: 1 }, { index: 4, destination: 0 }, { index: 4 }])).toEqual([
    { index: 4 },
  ]);
});

test('a task that is alone among its owner’s neither waits for a colleague’s turn nor delays one', async () => {
  const turns = new Turns(new AbortController().signal);
  const [holder] = await admitted(turns, [{ uid: 1 }, { uid: 2 }]);
  await turns.alone(holder, { uid: 1 });
  expect(turns.tryAlone(holder, {})).toBe(false);
  expect(await admitted(turns, [{ uid: 1 }, { uid: 3 }])).toEqual([{ uid: 3 }]);
});
