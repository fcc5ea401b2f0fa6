// The scheduler against EASY backfill, on simulated weeks of eight nodes of 16 CPUs at 85 % load. Both place jobs alike.
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { randomFrom } = await source('libs/policy/src/plan/seed.ts');
const { copyOf, occupy, placeJob } = await source('libs/policy/src/jobs/place-job.ts');
const { syntheticJobs } = await source('libs/policy/src/simulation/job-model.ts');
const { QueueRun } = await source('libs/policy/src/simulation/queue-run.ts');

const SEEDS = [101, 102, 103, 104, 105];
const NODES = Array.from({ length: 8 }, (_, index) => ({
  node: `n${index}`,
  cpus: 16,
  memoryMiB: 32_768,
  gpus: 0,
  parts: 0,
}));

/** First come, first served. A later job starts if the first that waits can still start as early. */
function easyBackfill({ running, waiting }) {
  const [held, free, starts] = [[...running], copyOf(NODES), []];
  for (const { parts } of held) occupy(free, parts);
  const fitsAfter = (request, waitMs, jobs) => {
    const rooms = copyOf(NODES);
    for (const { parts, leftMs } of jobs) if (leftMs > waitMs) occupy(rooms, parts);
    return placeJob(request, rooms) !== null;
  };
  let first;
  for (const { id, request, limitMs } of waiting) {
    const job = { parts: placeJob(request, free), leftMs: limitMs };
    if (job.parts === null) {
      first ??= {
        request,
        waitMs: held
          .map(({ leftMs }) => leftMs)
          .sort((a, b) => a - b)
          .find((waitMs) => fitsAfter(request, waitMs, held)),
      };
    } else if (!first || limitMs <= first.waitMs || fitsAfter(first.request, first.waitMs, [...held, job])) {
      held.push(job);
      occupy(free, job.parts);
      starts.push({ id, parts: job.parts });
    }
  }
  return { starts, moves: [] };
}

function slowdownOf(seed, schedule) {
  const jobs = syntheticJobs(
    { durationMs: 7 * 86_400_000, meanCpus: 0.85 * 128, nodeCpus: 16 },
    randomFrom(seed),
  );
  const run = new QueueRun(jobs, schedule);
  run.advance(Infinity, NODES);
  if (run.slowdowns.length !== jobs.length) throw new Error('not every job has ended');
  return run.slowdowns.reduce((sum, each) => sum + each) / jobs.length;
}

const report = new Report();
report.add({
  name: 'simulated mean bounded slowdown, pauses of moves included',
  unit: '',
  ours: SEEDS.map((seed) => slowdownOf(seed)),
  peer: 'EASY backfill',
  peers: SEEDS.map((seed) => slowdownOf(seed, easyBackfill)),
  wanted: { most: 0.65 },
});
report.end();
