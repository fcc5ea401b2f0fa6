// A real primary with 2,000 tasks of 500 people on 50 mock slices, beside one of a tenth of that size.
// The mocks start no container, so a start's time is the primary's own: rights, placement, journal and routes.
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { MockSlices } = await source('test/support/mock-slices.ts');
const ROUNDS = 15;
/** Tasks that start one after another. Most slices get their routes in one message. */
const STARTS = 20;
const JOBS_EACH = 2;
const CONNECTIONS_EACH = 6;

/** Each person has a login task with connections, two jobs, and another task. */
async function createSite(nodes, people) {
  const site = await new MockSlices({ nodes, people }).open();
  for (let person = 0; person < people; person++) {
    await site.start(person);
    for (let count = 0; count < CONNECTIONS_EACH; count++) await site.connect(person);
    for (let count = 0; count < JOBS_EACH; count++)
      await site.call(person, 'process.start', {
        program: 'sleep',
        args: ['infinity'],
        node: null,
        cpus: 1,
        memoryMiB: 64,
      });
    if (person % 10 === 0) site.report();
  }
  const running = () => site.parts.table.alive().filter(({ state }) => state === 'running').length;
  const reports = setInterval(() => site.report(), 1_000);
  await site.primary.jobs.changes.until(
    () => running() === people * (JOBS_EACH + 2),
    AbortSignal.timeout(60_000),
  );
  return { site, people, reports, rounds: [] };
}

async function measure({ site, people }, round) {
  await site.parts.nodes.route();
  const [beganMs, sentBytes, tasks] = [performance.now(), site.sentBytes, []];
  for (let count = 0; count < STARTS; count++)
    tasks.push(await site.start((round * STARTS + count) % people));
  const startMs = (performance.now() - beganMs) / STARTS;
  await site.parts.nodes.route();
  const figures = {
    startMs,
    routedMs: (performance.now() - beganMs) / STARTS,
    sentKiB: (site.sentBytes - sentBytes) / STARTS / 1_024,
  };
  await Promise.all(tasks.map((task) => site.exit(task)));
  return figures;
}

const [large, small] = [await createSite(50, 500), await createSite(5, 50)];
for (let round = 0; round < ROUNDS; round++)
  for (const each of [large, small]) each.rounds.push(await measure(each, round));

const report = new Report();
const add = (figure, row) =>
  report.add({
    ...row,
    ours: large.rounds.map((each) => each[figure]),
    peer: '200 tasks and 5 slices',
    peers: small.rounds.map((each) => each[figure]),
  });
add('startMs', { name: 'a task’s start at 2,000 tasks and 50 slices', unit: 'ms', wanted: { most: 2 } });
add('routedMs', { name: 'with its routes on every slice', unit: 'ms' });
add('sentKiB', { name: 'sent to all slices for it', unit: 'KiB' });
for (const { site, reports } of [large, small]) {
  clearInterval(reports);
  await site.close();
}
report.end();
