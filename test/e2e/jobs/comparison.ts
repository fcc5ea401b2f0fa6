// Generated job scripts must give on DRVS what they give on Debian's Slurm, except as comparison/differences.ts says.
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from '@jest/globals';
import { SeededRandom } from '../../../libs/drvmm-core/src/simulation/seeded-random.js';
import { labTestWith } from '../../support/lab.js';
import { ROOT } from '../../support/stack.js';
import { exitOf, SLOW_MS, stack, start, tasks, until } from '../linux-cluster/lab.js';
import { unintendedDifferences } from './comparison/differences.js';
import { CASES_FOLDER, type Case, CLUSTER, generateCase } from './comparison/generate.js';
import { type Result, readResults, writeCases } from './comparison/results.js';
import { bash, home, setUpQueue } from './queue.js';

const { COMPARISON_SEED = '1', COMPARISON_COUNT = '500', COMPARISON_ONLY, COMPARISON_RECORD } = process.env;
const RECORDING = `${import.meta.dirname}/comparison/recorded.jsonl`;
const SAMPLE_SIZE = 30;
const DRAINED_SHARE = 0.2;
/** About as long as a drain takes. */
const MAX_RELEASE_DELAY_MS = 4_000;
const LAB_MS = 1_800_000;
const GPUS = [0, 1].map((number) => `node1/cdi:nvidia.com/gpu=${number}`);

const casesOf = (seed: number, count: number): Case[] =>
  Array.from({ length: count }, (_, number) => generateCase(seed, number));
const sample = casesOf(1, 2 * SAMPLE_SIZE)
  .filter(({ isSlow }) => !isSlow)
  .slice(0, SAMPLE_SIZE);

async function onSlurm(cases: Case[]): Promise<Result[]> {
  const folder = mkdtempSync(`${tmpdir()}/drvs-comparison-`);
  try {
    writeCases(folder, cases);
    const script = `mkdir ${CASES_FOLDER}; mount --bind "$0" ${CASES_FOLDER}; cd ${CASES_FOLDER}; ./run.sh`;
    await promisify(execFile)(
      `${ROOT}/test/slurm/cluster.sh`,
      [`${CLUSTER.cpus}`, 'sh', '-ec', script, folder],
      {
        env: {
          PATH: process.env.PATH,
          NODES: `${CLUSTER.nodes}`,
          MEMORY: `${CLUSTER.memoryMiB}`,
          GPUS: `${CLUSTER.gpus}`,
          SCHEDULER_PARAMETERS: 'batch_sched_delay=0,sched_min_interval=0,sched_interval=1,bf_interval=1',
        },
      },
    );
    return readResults(folder, cases);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function record(): Promise<void> {
  const results = await onSlurm(sample);
  const lines = sample.map(
    ({ files }, position) => `${JSON.stringify({ files, result: results[position] })}\n`,
  );
  writeFileSync(RECORDING, lines.join(''));
}

/** @param disturb runs beside the cases, which then wait at their pause */
async function onDrvs(cases: Case[], disturb?: (isOver: () => boolean) => Promise<void>): Promise<Result[]> {
  for (const name of ['cases', 'written']) rmSync(`${home}/${name}`, { recursive: true, force: true });
  writeCases(`${home}/written`, cases);
  if (disturb) writeFileSync(`${home}/written/drained`, '');
  // The copy belongs to the account of the jobs.
  const { pid } = await start(`cp -r written ${CASES_FOLDER}; cd ${CASES_FOLDER}; ./run.sh; touch over`);
  const isOver = () => existsSync(`${home}/cases/over`);
  await disturb?.(isOver);
  while (!isOver()) await sleep(200);
  await exitOf(pid);
  return readResults(`${home}/cases`, cases);
}

/**
 * Drains the node of a paused case until all have ended. A case moves at its pause, and is released at a random moment of the
 * next drain, which takes the node that most of the moved ones are on. @returns how many have moved
 */
async function drainUnder(cases: Case[], isOver: () => boolean): Promise<number> {
  const random = new SeededRandom(Number(COMPARISON_SEED));
  const moved = new Set<string>();
  const pauses = cases.map(({ number }) => `${home}/cases/${number}/.paused`);
  while (!isOver()) {
    await sleep(1_000);
    const paused = pauses.filter(existsSync);
    const running = await tasks();
    const nodesOf = (path: string): string[] =>
      running.filter(({ job }) => job === Number(readFileSync(path, 'utf8'))).map(({ node }) => node);
    const leaving = paused.filter((path) => moved.has(path));
    const [busiest] = [...Map.groupBy((leaving.length > 0 ? leaving : paused).flatMap(nodesOf), String)].sort(
      ([, a], [, b]) => b.length - a.length,
    );
    if (busiest === undefined) continue;
    const [node] = busiest;
    const moving = paused.filter((path) => nodesOf(path).includes(node));
    await Promise.all([
      stack.json('node', 'drain', node),
      ...leaving.map((path) => sleep(random.below(MAX_RELEASE_DELAY_MS)).then(() => rmSync(path))),
    ]);
    expect((await tasks()).filter((task) => task.node === node)).toEqual([]);
    for (const path of moving) moved.add(path);
    await stack.json('node', 'restore', node, '--mode', 'stay');
  }
  return moved.size;
}

/** A failure prints the scripts of the first case that differs. */
function expectSame(cases: Case[], slurm: Result[], drvs: Result[]): void {
  const differing = cases
    .map((each, position) => ({
      ...each,
      differences: unintendedDifferences(each.files, slurm[position], drvs[position]),
    }))
    .filter(({ differences }) => differences.length > 0);
  expect(
    differing.map(({ number, files, differences }, position) => ({
      number,
      differences,
      ...(position === 0 && { files }),
    })),
  ).toEqual([]);
}

export function comparisonTests() {
  // A slice's share of CPU is rounded up, and 192 MiB of its memory are not for jobs.
  setUpQueue({
    nodes: ['node1', 'node2'],
    cpu: CLUSTER.nodes * (CLUSTER.cpus - 0.5),
    memoryMiB: CLUSTER.nodes * (CLUSTER.memoryMiB + 192),
  });
  beforeAll(async () => {
    for (const gpu of GPUS) await stack.json('drvm', 'attach', 'lab', gpu);
    await until('the queue has the GPUs', async () =>
      (await bash('sinfo -h -o %G')).stdout.includes('gpu:2'),
    );
    expect((await bash('sinfo -h -o %c,%m')).stdout).toBe(`${CLUSTER.cpus},${CLUSTER.memoryMiB}\n`);
  }, SLOW_MS);

  test(
    'a sample of generated scripts gives the results that were recorded on Slurm',
    async () => {
      if (COMPARISON_RECORD) await record();
      const recorded = readFileSync(RECORDING, 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
      expect(recorded.map(({ files }) => files)).toEqual(sample.map(({ files }) => files));
      expectSame(
        sample,
        recorded.map(({ result }) => result),
        await onDrvs(sample),
      );
    },
    SLOW_MS,
  );

  labTestWith('slurm')(
    'generated scripts give the results of Debian’s Slurm, also through drains',
    async () => {
      const seed = Number(COMPARISON_SEED);
      const cases =
        COMPARISON_ONLY?.split(',').map((number) => generateCase(seed, Number(number))) ??
        casesOf(seed, Number(COMPARISON_COUNT));
      const slurm = await onSlurm(cases);
      expectSame(cases, slurm, await onDrvs(cases));

      // A task that sees a GPU cannot move.
      for (const gpu of GPUS) await stack.json('drvm', 'detach', 'lab', gpu);
      const drained = cases
        .filter(({ canMove }) => canMove)
        .slice(0, COMPARISON_ONLY ? undefined : cases.length * DRAINED_SHARE);
      let moved = 0;
      const results = await onDrvs(drained, async (isOver) => {
        moved = await drainUnder(drained, isOver);
      });
      expectSame(
        drained,
        drained.map((each) => slurm[cases.indexOf(each)]),
        results,
      );
      // A few are cancelled before their pause.
      expect(moved).toBeGreaterThanOrEqual(0.9 * drained.length);
    },
    LAB_MS,
  );
}
