// `sacct` for one person's month, among 1,000,000 jobs of 24 months against 100,000. That person has 4,800 jobs at both sites, and
// 300 others have the rest. A real primary runs the command, and the API's own query serves it. The agent's hop, which costs the
// same at both sites, is left out.
import { startPostgres } from './support/postgres.mjs';
import { median, Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { jobHistoryRepository } = await source('apps/api/src/drvms/job-history/job-history.repository.ts');
const { Database } = await source('apps/api/src/platform/database/database.ts');
const { migrate } = await source('apps/api/src/platform/database/migrator.ts');
const { MockSlices } = await source('test/support/mock-slices.ts');
const { addJob, finish, runSlurm } = await source('test/support/slurm-commands.ts');

const ROUNDS = 9;
const COMMANDS_PER_ROUND = 10;
const OWN_JOBS = 4_800;
const COMMAND = 'sacct -nP -X -S 2025-06-01 -E 2025-07-01';
const MONTH_OF_JOBS = { least: 195, most: 200 };

/** $1 is the DRVM, and $2 the record of a real job. A job takes an hour, and one in 1,000 of the others' takes a week. */
const rowsOf = (jobs) => `
  INSERT INTO job_history (drvm_id, submitted_at, submission, element, drvm, tenant_id, department, job, number, count, name, person,
    partition, qos, state, started_at, ended_at, elapsed_seconds, cpus, memory_mib, gpus, used_cpu_seconds, peak_memory_mib, nodes,
    restarts, record)
  SELECT $1, at, id, -1, 'lab', $1, 'physics', id, id, 1, 'job', person, 'main', 'normal', 'COMPLETED', at, at + span, 3600, 1, 64, 0,
    30, 32, '{node0}', 0,
    format($2, id, person, (extract(epoch FROM at) * 1000)::bigint, (extract(epoch FROM at + span) * 1000)::bigint)
  FROM (
    SELECT *, row_number() OVER (ORDER BY at)::int AS id FROM (
      SELECT date_trunc('second', '2025-01-01Z'::timestamptz + interval '730 days' * n / total) AS at,
        'person' || CASE WHEN total = ${OWN_JOBS} THEN 0 ELSE 1 + n % 300 END AS person,
        CASE WHEN total > ${OWN_JOBS} AND n % 1000 = 0 THEN interval '7 days' ELSE interval '1 hour' END AS span
      FROM unnest(ARRAY[${OWN_JOBS}, ${jobs - OWN_JOBS}]) total, generate_series(1, total) n) job) numbered`;

/** A pattern for `format`, with the id, the person, and the times of the submission and the end. */
async function recordPattern() {
  const slices = await new MockSlices({ nodes: 1, people: 1 }).open();
  const { table } = slices.primary.jobs;
  await table.reserveIds(777_776);
  finish(slices, await addJob(slices, 0, {}, { at: 888_888_888 }), 0, 999_999_999);
  const [{ record }] = (await table.outbox.next(null)).jobs;
  await slices.close();
  return ['777777', 'person0', '888888888', '999999999'].reduce(
    (text, value, position) => text.replaceAll(value, () => `%${position + 1}$s`),
    record,
  );
}

const stops = [];

async function startSite(jobs, pattern) {
  const postgres = await startPostgres();
  stops.unshift(postgres.stop);
  await migrate(postgres.url);
  const database = new Database({ databaseUrl: postgres.url, databasePool: 4 });
  stops.unshift(() => database.onApplicationShutdown());
  const { pool } = database;
  const { rows } = await pool.query(`WITH t AS (INSERT INTO tenant (name) VALUES ('physics') RETURNING id)
    INSERT INTO drvm (tenant_id, name) SELECT id, 'lab' FROM t RETURNING id`);
  const drvmId = rows[0].id;
  await pool.query(rowsOf(jobs), [drvmId, pattern]);
  await pool.query("INSERT INTO job_queue (drvm_id, longest_span) VALUES ($1, '7 days')", [drvmId]);
  await pool.query('VACUUM ANALYZE job_history');
  const slices = await new MockSlices({ nodes: 1, people: 1 }).open();
  stops.unshift(() => slices.close());
  slices.onEvent = async ({ data }) => {
    const page = await database.system((tx) => jobHistoryRepository.page(tx, drvmId, JSON.parse(data.query)));
    slices.primary.jobs.history.receive(data.id, page);
  };
  return slices;
}

async function timeOfCommand(slices) {
  const begun = performance.now();
  const { stdout, stderr } = await runSlurm(slices, 'person0', COMMAND);
  const count = stdout.split('\n').length - 1;
  if (stderr || count < MONTH_OF_JOBS.least || count > MONTH_OF_JOBS.most)
    throw new Error(`sacct lists ${count} jobs: ${stderr}`);
  return performance.now() - begun;
}

const report = new Report();
try {
  const pattern = await recordPattern();
  const sites = await Promise.all([1_000_000, 100_000].map((jobs) => startSite(jobs, pattern)));
  const [ours, peers] = [[], []];
  for (let round = -1; round < ROUNDS; round++) {
    const times = [[], []];
    for (let turn = 0; turn < COMMANDS_PER_ROUND; turn++)
      for (const [position, site] of sites.entries()) times[position].push(await timeOfCommand(site));
    if (round < 0) continue;
    ours.push(median(times[0]));
    peers.push(median(times[1]));
  }
  report.add({
    name: "`sacct` for one person's month among 1,000,000 jobs",
    unit: 'ms',
    ours,
    peer: 'a tenth of the jobs',
    peers,
    wanted: { most: 1.3 },
  });
} finally {
  for (const stop of stops) await stop();
}
report.end();
process.exit(0);
