import { expect, test } from '@jest/globals';
import { RunQueues } from './run-queues.js';

const TURN_MS = 8;
const ROUNDS = 2_000;

const entryOf = (weight: number) => ({ weight, turns: 0, moves: 0, vcpu: 0, heapKey: 0, heapIndex: -1 });
type Entry = ReturnType<typeof entryOf>;

/** Each vCPU in its turn ends what it runs and takes the next. @returns the part of a vCPU that each entry had */
function run(queues: RunQueues<Entry>, vcpus: number, entries: Entry[]): number[] {
  const running: (Entry | undefined)[] = [];
  for (const entry of entries) entry.turns = 0;
  for (let turn = 0; turn < ROUNDS * vcpus; turn++) {
    const vcpu = turn % vcpus;
    if (running[vcpu]) queues.add(running[vcpu]);
    const places = entries.map((entry) => entry.vcpu);
    const next = queues.take(vcpu);
    running[vcpu] = next;
    if (next === undefined) continue;
    next.turns++;
    next.heapKey += TURN_MS / next.weight;
    if (places[entries.indexOf(next)] !== vcpu) next.moves++;
  }
  for (const entry of running) if (entry) queues.add(entry);
  return entries.map(({ turns }) => Math.round((100 * turns) / ROUNDS) / 100);
}

function queued(weights: number[]): [RunQueues<Entry>, Entry[]] {
  const queues = new RunQueues<Entry>();
  const entries = weights.map(entryOf);
  for (const entry of entries) queues.add(entry);
  return [queues, entries];
}

test.each([
  [4, [1, 1, 1], [1, 1, 1]],
  [2, [1, 1, 1], [0.67, 0.67, 0.67]],
  [2, [2, 1, 1, 1], [0.8, 0.4, 0.4, 0.4]],
  [2, [14, 1, 1], [1, 0.5, 0.5]],
])('%d vCPUs are shared by the weights %j, though all begin in one queue', (vcpus, weights, shares) => {
  const [queues, entries] = queued(weights);
  expect(run(queues, vcpus, entries)).toEqual(shares);
});

test('where the load is even, processes stay with their vCPUs', () => {
  const [queues, entries] = queued(Array(8).fill(1));
  run(queues, 4, entries);
  for (const { moves } of entries) expect(moves).toBeLessThan(5);
});

test('who comes late has saved up nothing', () => {
  const [queues, entries] = queued([1]);
  run(queues, 1, entries);
  const late = entryOf(1);
  queues.add(late);
  expect(run(queues, 1, [...entries, late])).toEqual([0.5, 0.5]);
});
