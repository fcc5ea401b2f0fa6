import { World } from '@drvs/drvmm-core';
import { describe, expect, test } from '@jest/globals';
import { Balancer, type Move } from './balancer.js';

const MIB = 1024 * 1024;
const NODE_BYTES = 1024 * MIB;
const PATIENCE_S = 5;

const JOB = {
  index: 0,
  cpuMs: 0,
  memoryBytes: MIB,
  callsPerCpuMs: 0,
  nodes: null as number[] | null,
  isPlaced: false,
  isBusy: (_second: number): boolean => true,
};
type Job = typeof JOB;
const jobs = (count: number, traits: Partial<Job> = {}): Job[] =>
  Array.from({ length: count }, () => ({ ...JOB, ...traits }));
const on = (all: Job[], index: number) => all.filter((job) => job.index === index);
const bytesOf = (all: Job[]) => all.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);

/** Two minutes of nodes with so many CPUs, which their jobs share. A job's pid is its place in `all`. */
function run(cpus: number[], all: Job[], { balancer = new Balancer(), fails = (): boolean => false } = {}) {
  const moves: (Move & { second: number })[] = [];
  for (let second = 0; second < 120; second++) {
    const samples = cpus.map((count, index) => {
      const busy = on(all, index).filter((job) => job.isBusy(second));
      for (const job of busy) job.cpuMs += 1000 * Math.min(1, count / busy.length);
      const movable = busy
        .filter((job) => !job.isPlaced)
        .map((job) => ({ ...job, pid: all.indexOf(job), calls: job.cpuMs * job.callsPerCpuMs }));
      return {
        index,
        cpuMilli: 1000 * count,
        runnable: busy.length,
        freeBytes: NODE_BYTES - bytesOf(on(all, index)),
        movable,
      };
    });
    for (const move of balancer.step(samples, 1000 * second, 1000 * PATIENCE_S)) {
      moves.push({ ...move, second });
      if (!fails()) all[move.pid]!.index = move.to;
    }
  }
  return { moves, counts: cpus.map((_count, index) => on(all, index).length) };
}

describe('the balancer', () => {
  test('spreads work by the CPUs of the nodes, after its patience, with no more moves than that takes', () => {
    const { moves, counts } = run([1, 2, 4], jobs(7));
    expect(counts).toEqual([1, 2, 4]);
    expect(moves).toHaveLength(6);
    expect(moves[0]!.second).toBe(PATIENCE_S);
  });

  test.each<[string, number[], Job[]]>([
    ['a move would only turn the imbalance round', [1, 1], [...jobs(2), ...jobs(1, { index: 1 })]],
    ['the difference is within the margin', [1, 1], [...jobs(11), ...jobs(9, { index: 1 })]],
    ['each has a CPU', [4, 4], jobs(4)],
    ['a process is alone on its node', [0.5, 1], jobs(1)],
    ['work comes in short bursts', [1, 1], jobs(4, { isBusy: (second) => second % 10 < 3 })],
    [
      'the other node is idle only for moments',
      [1, 1],
      [...jobs(3), ...jobs(3, { index: 1, isBusy: (second) => second % 10 < 9 })],
    ],
    ['messages would cost more than the CPU gives', [1, 1], jobs(3, { callsPerCpuMs: 50 })],
  ])('moves nothing when %s', (_why, cpus, all) => {
    expect(run(cpus, all).moves).toEqual([]);
  });

  test('moves the smaller process, and a large one only when it has run for long enough, the later the slower the link', () => {
    const large = (count: number) => jobs(count, { memoryBytes: 200 * MIB });
    expect(run([1, 1], [...large(1), ...jobs(1)]).moves).toMatchObject([{ pid: 1 }]);
    // Twice the 4.2 s of the move, at half a CPU.
    expect(run([1, 1], large(2)).moves).toMatchObject([{ second: 16 }]);
    const balancer = new Balancer();
    balancer.timed(10 * MIB, 1000);
    expect(run([1, 1], large(2), { balancer }).moves).toMatchObject([{ second: 80 }]);
  });

  test('brings any cluster to rest and near to balance, within affinity and memory, though moves fail', () => {
    for (let seed = 1; seed <= 60; seed++) {
      const { random } = new World(seed, 0, 0);
      const cpus = Array.from({ length: 2 + random.below(6) }, () => random.pick([0.5, 1, 2, 4]));
      const all = jobs(random.below(40)).map((job) => {
        const index = random.below(2);
        const nodes = random.isLucky(0.3) ? [index, random.below(cpus.length)] : null;
        return {
          ...job,
          index,
          nodes,
          memoryBytes: (1 + random.below(20)) * MIB,
          isPlaced: random.isLucky(0.2),
        };
      });
      if (cpus.length > 2) all.push({ ...JOB, index: 2, memoryBytes: NODE_BYTES - 30 * MIB, isPlaced: true });
      const { moves, counts } = run(cpus, all, { fails: () => random.isLucky(0.2) });
      const isBetterOff = ({ index, nodes, memoryBytes }: Job, to: number) =>
        (nodes?.includes(to) ?? true) &&
        bytesOf(on(all, to)) + memoryBytes <= NODE_BYTES &&
        counts[index]! > 1 &&
        counts[index]! / cpus[index]! > 1.25 * Math.max(1, (counts[to]! + 1) / cpus[to]!);
      expect({
        seed,
        late: moves.filter(({ second }) => second > 60),
        hasty: moves.filter((a) =>
          moves.some((b) => a !== b && a.pid === b.pid && Math.abs(a.second - b.second) < PATIENCE_S),
        ),
        astray: moves.filter(({ pid, to }) => all[pid]!.nodes?.includes(to) === false),
        overfull: cpus.filter((_count, index) => bytesOf(on(all, index)) > NODE_BYTES),
        left: all.filter((job) => !job.isPlaced && cpus.some((_count, to) => isBetterOff(job, to))),
      }).toEqual({ seed, late: [], hasty: [], astray: [], overfull: [], left: [] });
    }
  });
});
