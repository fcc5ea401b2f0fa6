import { endingOfExit } from '@drvs/dvos/processes';
import { describe, expect, test } from '@jest/globals';
import { JobQueue, type JobRequest } from './job-queue.js';

const REQUEST: JobRequest = { program: '/x', args: [], env: [], stdinPath: null, node: null, avoid: [] };
const NODES = [
  { index: 0, places: 1 },
  { index: 1, places: 2 },
];
const place = ({ id, index }: { id: number; index: number }) => [id, index];

describe('the queue of jobs', () => {
  test('gives jobs in their order to the nodes with the most places, and the next when one has ended', () => {
    const queue = new JobQueue();
    for (let i = 0; i < 5; i++) queue.add(REQUEST, 0);
    expect(queue.dispatch(NODES).map(place)).toEqual([
      [1, 1],
      [2, 0],
      [3, 1],
    ]);
    expect(queue.dispatch(NODES)).toEqual([]);
    queue.end(queue.find(3)!, endingOfExit(0), 5);
    expect(queue.dispatch(NODES).map(place)).toEqual([[4, 1]]);
    expect([...queue.present()].map(({ id, state }) => [id, state])).toEqual([
      [1, 'running'],
      [2, 'running'],
      [4, 'running'],
      [5, 'queued'],
    ]);
  });

  test('keeps to the nodes that jobs name or avoid, and lets others pass meanwhile', () => {
    const queue = new JobQueue();
    queue.add({ ...REQUEST, node: 7 }, 0);
    queue.add({ ...REQUEST, avoid: [1] }, 0);
    queue.add({ ...REQUEST, node: 1 }, 0);
    expect(queue.dispatch(NODES).map(place)).toEqual([
      [2, 0],
      [3, 1],
    ]);
  });

  test('begins a job again whose node is lost, three times in all', () => {
    const queue = new JobQueue();
    const job = queue.add(REQUEST, 0)!;
    for (const mayGoOn of [true, true, false]) {
      queue.dispatch(NODES);
      expect(queue.putBack(job, true)).toBe(mayGoOn);
    }
    const other = queue.add(REQUEST, 0)!;
    for (let full = 0; full < 9; full++) {
      queue.dispatch(NODES);
      expect(queue.putBack(other, false)).toBe(true);
    }
  });
});
