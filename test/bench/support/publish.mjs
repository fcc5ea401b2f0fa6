// `npm run bench -- --write`: measures for the manual, whose figures are from one idle machine.
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { benchmarksOf, publishedRows, withFigures } from './performance-page.mjs';
import { rowOf } from './report.mjs';

const PAGES = ['performance.md', 'webassembly/performance.md'].map((name) =>
  join(import.meta.dirname, '../../../docs', name),
);
const MIN_ROUNDS = 3;
/** Of all processors together. */
const MAX_BUSY_SHARE = 0.1;
const IDLE_SAMPLES = { ms: 2_000, count: 15 };

const benchmarksIn = (page) => benchmarksOf(readFileSync(page, 'utf8'));

export const publishedBenchmarks = () => PAGES.flatMap((page) => [...benchmarksIn(page)]);

async function busyShare() {
  const sum = (pick) => cpus().reduce((total, { times }) => total + pick(times), 0);
  const times = () => [sum(({ idle }) => idle), sum(({ user, nice, sys, irq }) => user + nice + sys + irq)];
  const before = times();
  await sleep(IDLE_SAMPLES.ms);
  const [idle, busy] = times().map((time, at) => time - before[at]);
  return busy / (idle + busy);
}

/** What the benchmark before has started may take some seconds to end. */
async function requireIdleMachine() {
  let share = 1;
  for (let sample = 0; sample < IDLE_SAMPLES.count && share > MAX_BUSY_SHARE; sample++)
    share = await busyShare();
  if (share > MAX_BUSY_SHARE)
    throw new Error(`the processors are ${Math.round(100 * share)} % busy; stop the other work first`);
}

/** @returns one measurement for each name and peer, with the rounds of all */
export const mergeRounds = (measurements) =>
  [...Map.groupBy(measurements, ({ name, peer }) => `${name}\0${peer}`).values()].map((all) => ({
    ...all[0],
    ours: all.flatMap(({ ours }) => ours),
    peers: all[0].peers ? all.flatMap(({ peers }) => peers) : null,
  }));

/**
 * Runs a benchmark until each of its published figures has enough rounds, and writes them.
 * @param run gets variables for the benchmark's environment, and returns whether it has succeeded
 */
export async function publish(benchmark, run) {
  const page = PAGES.find((each) => benchmarksIn(each).has(benchmark));
  if (page === undefined)
    throw new Error(`the manual has no row of ${benchmark}; add one to the table where its figures belong`);
  const readPage = () => readFileSync(page, 'utf8');
  const { model } = cpus()[0];
  if (!readPage().includes(model))
    throw new Error(
      `the page's figures are not from this processor; name "${model}" there, and write them all`,
    );
  using folder = mkdtempDisposableSync(join(tmpdir(), 'drvs-rounds-'));
  const file = join(folder.path, 'rounds.jsonl');
  writeFileSync(file, '');
  for (let runs = 0; runs < MIN_ROUNDS; runs++) {
    await requireIdleMachine();
    if (!run({ BENCH_ROUNDS: file })) throw new Error('the benchmark has failed');
    const measurements = mergeRounds(
      readFileSync(file, 'utf8')
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line)),
    );
    const all = measurements.map((each) => ({ ...rowOf(each), rounds: each.ours.length }));
    const rows = publishedRows(readPage(), benchmark, all);
    if (rows.length > 0 && rows.every(({ rounds }) => rounds >= MIN_ROUNDS))
      return writeFileSync(page, withFigures(readPage(), benchmark, rows));
  }
  throw new Error(`it has no figure with a row in the manual, or one with fewer than ${MIN_ROUNDS} rounds`);
}
