import { expect, test } from '@jest/globals';
import { nodesWithLoneCpu } from './lone-cpus.js';
import { leastLoaded, sparing, withRoomFor } from './placement.js';

const node = (name, more = {}) => ({
  name,
  cpuMilli: 1000,
  freeBytes: 2 ** 30,
  taskCpus: [],
  isOpen: true,
  ...more,
});

test('tasks that were only just started count, in proportion to the CPUs of each node', () => {
  const nodes = [node('a'), node('b'), node('c', { cpuMilli: 2000 })];
  for (let count = 0; count < 12; count++) leastLoaded(nodes).taskCpus.push(null);
  expect(nodes.map(({ taskCpus }) => taskCpus.length)).toEqual([3, 3, 6]);
});

test('idle tasks weigh less than one that is busy, and throttled ones as much', () => {
  expect(leastLoaded([node('busy', { taskCpus: [1] }), node('idle', { taskCpus: [0, 0, 0] })]).name).toBe(
    'idle',
  );
  expect(
    leastLoaded([node('full', { taskCpus: [0.3, 0.3, 0.3] }), node('busy', { taskCpus: [1] })]).name,
  ).toBe('busy');
});

test('a node that is drained or out of memory gets no task', () => {
  const others = [node('drained', { isOpen: false }), node('full', { freeBytes: 0 })];
  expect(leastLoaded([...others, node('busy', { taskCpus: [1] })]).name).toBe('busy');
  expect(() => leastLoaded(others)).toThrow('memory');
  expect(() => leastLoaded(others.slice(0, 1))).toThrow('accepts new tasks');
});

test('a node with a lone kind of CPU is spared while another open node has room', () => {
  const lone = nodesWithLoneCpu(
    Object.entries({ a: 'x', b: 'x', gpu: 'y', unknown: undefined }).map(([name, cpuGroup]) => ({
      name,
      cpuGroup,
    })),
  );
  expect([...lone]).toEqual(['gpu']);
  const placeBeside = (more) =>
    leastLoaded(sparing([node('gpu'), node('a', { taskCpus: [1], ...more })], lone, 2 ** 28)).name;
  expect([{}, { freeBytes: 2 ** 27 }, { isOpen: false }].map(placeBeside)).toEqual(['a', 'gpu', 'gpu']);
});

test('a person’s task avoids the node where their share is used up, and may use what jobs have only reserved', () => {
  const GIB = 2 ** 30;
  const sized = (index, freeGiB, unusedGiB) =>
    node(`node${index}`, { index, unusedBytes: unusedGiB * GIB, freeBytes: freeGiB * GIB });
  const tasks = [{ index: 1, memoryBytes: 8 * GIB, record: {} }];
  const placeFor = (own) => leastLoaded(withRoomFor(own, [sized(1, 2, 2), sized(2, 0, 10)])).name;
  expect([tasks, []].map(placeFor)).toEqual(['node2', 'node1']);
});
