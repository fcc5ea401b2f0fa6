// The job history, between a real primary with mock slices and the real API. A fake agent carries their calls and events.
import { readdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { JobCollector } from '../../apps/api/src/drvms/job-history/job-collector.js';
import { RetentionService } from '../../apps/api/src/platform/retention/retention.service.js';
import { parseJobName } from '../../libs/dvos/src/linux/jobs/records/job-table.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { startApi, type TestApi } from '../support/api.js';
import { TestCluster, until } from '../support/cluster.js';
import { runningDrvm } from '../support/guests.js';
import { MockSlices } from '../support/mock-slices.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { addJob, finish, runSlurm } from '../support/slurm-commands.js';

jest.setTimeout(180_000);

const DAY_MS = 86_400_000;
/** More than the primary keeps, since each of these jobs has a long comment. */
const ELEMENTS = 2_000;
const BULKY = { comment: 'x'.repeat(4_000) };

let postgres: TestPostgres;
let api: TestApi;
let cluster: TestCluster;
let agent: AgentPeer;
let token: string;
let collector: JobCollector;
let slices: MockSlices;
let drvmId: string;
let isApiAway = false;
let queries = 0;

async function useFreshStorage(): Promise<void> {
  await slices?.close();
  slices = new MockSlices({ nodes: 1, people: 2 });
  slices.onEvent = (event) => {
    queries += Number(event.kind === 'job.history-wanted');
    if (!isApiAway) agent.emit('container.event', { ...event, drvmId, at: new Date().toISOString() });
  };
  await slices.open();
}

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  cluster = new TestCluster(api);
  token = await cluster.token('supra-admin');
  await cluster.tenant('physics');
  await cluster.tenant('biology');
  agent = await cluster.node('node1');
  await runningDrvm(cluster, token, { name: 'lab', tenant: 'physics', cpu: 1, memoryMiB: 512 });
  drvmId = (await sql("UPDATE drvm SET dvos = 'linux', linux_number = 1 RETURNING id"))[0].id;
  agent.containerCall = (_, method, params) => slices.primary.methods[method](params, {});
  collector = api.app.get(JobCollector, { strict: false });
  await collector.stop();
  await useFreshStorage();
});
afterAll(async () => {
  await slices?.close();
  cluster?.stop();
  await api?.stop();
  await postgres?.stop();
});

const sql = async (text: string, values: unknown[] = []) =>
  (await cluster.database.pool.query(text, values)).rows;
const table = () => slices.primary.jobs.table;
const stored = async (name: string) =>
  (
    await sql('SELECT job, state FROM job_history WHERE name = $1 ORDER BY submitted_at, element', [name])
  ).map(({ job, state }) => `${job} ${state}`);
const sacct = (line: string, user = 'person0') => runSlurm(slices, user, `sacct -nPX ${line}`);
const listed = async (line: string, user?: string) =>
  (await sacct(line, user)).stdout.split('\n').slice(0, -1);
const search = async (query: string, client = api.admin) =>
  (await client.get(`/job-history?${query}`)).expect(200);
const spillFiles = () => readdirSync(`${slices.folder}/job-history`);

async function collect(): Promise<void> {
  collector.take([{ drvmId, jobs: slices.primary.queueStatus }]);
  await collector.collect();
}

async function addArray(name: string, count: number, job = {}) {
  const indexes = Array.from({ length: count }, (_, position) => count - position);
  return addJob(slices, 0, { name, indexes, ...job }, { array: { count, min: 1, max: count, step: 1 } });
}

describe('an array that ends while the API is away, and is larger than the primary’s own history,', () => {
  const all = Array.from({ length: ELEMENTS }, (_, position) => `2_${position + 1}`);

  test('leaves sacct with the recent jobs and a warning', async () => {
    isApiAway = true;
    const old = await addJob(
      slices,
      0,
      { name: 'old\0\ud800' },
      { at: Date.now() - 40 * DAY_MS, account: 'optics' },
    );
    finish(slices, old, 3, Date.now() - 39 * DAY_MS);
    const array = await addArray('sweep', ELEMENTS, BULKY);
    for (const _ of all) finish(slices, array);
    await until('the primary has forgotten jobs', async () => table().all().length < ELEMENTS * 0.8);
    const { stdout, stderr, code } = await sacct('-o JobID');
    expect([code, stdout.split('\n').length - 1]).toEqual([0, table().all().length]);
    expect(stderr).toMatch(/^sacct: warning: .*older jobs are missing/);
    const { warnings } = JSON.parse((await sacct('--json -j 1')).stdout);
    expect(warnings).toHaveLength(1);
  });

  test('does not make sacct -j of a recent job ask the API', async () => {
    const before = queries;
    expect(await sacct(`-j 2_${ELEMENTS} -o JobID,State`)).toEqual({
      stdout: `2_${ELEMENTS}|COMPLETED\n`,
      stderr: '',
      code: 0,
    });
    await slices.primary.methods['job.answerHistory']({ id: '', answer: 'failed' });
    await sacct(`-j 2_[${ELEMENTS - 5}-${ELEMENTS}]`);
    await sacct('-s R,PD');
    expect(queries).toBe(before);
  });

  test('is stored once, also across a failover and a lost confirmation', async () => {
    await slices.open();
    isApiAway = false;
    expect((await sacct('-o JobID')).stderr).toContain('still being copied');
    const { containerCall } = agent;
    let calls = 0;
    agent.containerCall = (...call) =>
      ++calls === 3 ? Promise.reject(new Error('lost')) : containerCall(...call);
    await collect();
    expect(spillFiles().length).toBeGreaterThan(0);
    await slices.open();
    await until('all is copied', async () => {
      await collect();
      return table().all().length < ELEMENTS * 0.8 && spillFiles().length === 0;
    });
    expect(await stored('sweep')).toEqual(all.map((id) => `${id} COMPLETED`));
    expect(await sql('SELECT sum(jobs) FROM job_total')).toEqual([{ sum: ELEMENTS + 1 }]);
  });

  test('is listed by sacct in order, with each job once', async () => {
    expect(await sacct('-o JobID')).toEqual({ stdout: `${all.join('\n')}\n`, stderr: '', code: 0 });
    expect(await listed('-j 2 -o JobID')).toEqual(all);
    expect(await listed(`-j 2_[3-4],2_${ELEMENTS},1 -o JobID`)).toEqual(['1', '2_3', '2_4', `2_${ELEMENTS}`]);
    const { jobs } = JSON.parse((await sacct('--json')).stdout);
    expect(jobs.map(({ array }) => `${array.job_id}_${array.task_id.number}`)).toEqual(all);
    const { stdout } = await runSlurm(slices, 'person0', 'sacct -o JobID');
    expect(stdout.match(/JobID/g)).toHaveLength(1);
  });
});

describe('a job that only the history has', () => {
  test.each([
    ['-S now-60days -E now-30days', ['1']],
    ['-S now-38days -E now-30days', []],
    ['-S now-60days -s F', ['1']],
    ['-S now-60days -A optics', ['1']],
    ['-S now-60days -A optics -r main -N node0 -q normal', ['1']],
    ['-S now-60days -A optics -N node9', []],
    ['-S now-60days -u person1', []],
    ['-S now-60days -u 2001,2000,person0 -s FAILED', ['1']],
    ['-j 1 -s CD', []],
  ])('obeys sacct %s', async (line, expected) => {
    expect(await listed(`${line} -o JobID`)).toEqual(expected);
  });

  test('has all its fields in sacct and seff, and no key', async () => {
    const { stdout } = await runSlurm(slices, 'person0', 'sacct -nP -j 1 -o JobID,ExitCode,Elapsed,MaxRSS');
    expect(stdout).toBe('1|3:0|00:01:00|\n1.batch|3:0|00:01:00|32768K\n');
    expect(await sacct('-j 2_1 -o ALL')).toMatchObject({ code: 0, stderr: '' });
    expect((await runSlurm(slices, 'person0', 'seff 1')).stdout).toContain('CPU Efficiency: 50.00%');
    expect(await runSlurm(slices, 'person0', 'seff 999999')).toMatchObject({ code: 2 });
    expect(await sql("SELECT FROM job_history WHERE record LIKE '%secret%'")).toEqual([]);
  });
});

test('a requeued job has one entry, with its last end', async () => {
  const job = finish(slices, await addJob(slices, 1, { name: 'again' }), 1);
  await collect();
  table().saveLater(
    Object.assign(job, { state: 'PENDING', isHeld: true, run: undefined, endedAt: undefined, restarts: 1 }),
  );
  expect(await listed('--name again -o State', 'person1')).toEqual(['PENDING']);
  // The clock of a new primary may be behind.
  finish(slices, job, 0, Date.now() - 1_000);
  await collect();
  expect(await stored('again')).toEqual([`${job.id} COMPLETED`]);
});

test('a job that is cancelled before it runs again keeps the entry of its run', async () => {
  const job = finish(slices, await addJob(slices, 1, { name: 'held again' }));
  await collect();
  table().saveLater(
    Object.assign(job, { state: 'CANCELLED', run: undefined, endedAt: Date.now() + 1, restarts: 1 }),
  );
  await collect();
  expect(await stored('held again')).toEqual([`${job.id} COMPLETED`]);
});

test('an element that is requeued from a cancelled range is stored apart from the rest', async () => {
  const { id } = await addArray('range', 5);
  await runSlurm(slices, 'person0', `scancel ${id}`);
  await collect();
  const element = table().split(table().select(`${id}_1`)[0]);
  finish(slices, Object.assign(element, { restarts: 1 }));
  await collect();
  expect(await stored('range')).toEqual([`${id}_1 COMPLETED`, `${id}_[2-5] CANCELLED`]);
});

test('each element has one entry and is counted once, after any order of cancels, requeues, runs and failovers', async () => {
  const all = [1, 2, 3, 4, 5];
  const steps = fc.array(
    fc.tuple(
      fc.constantFrom('scancel', 'scontrol requeue', 'scontrol requeue', 'run', 'failover'),
      fc.subarray(all, { minLength: 1 }),
      fc.boolean(),
    ),
    { minLength: 4, maxLength: 8 },
  );
  const counted = async () => (await sql('SELECT sum(jobs) FROM job_total'))[0].sum;
  const ran = async (id: number, indexes: number[]) => {
    for (const index of indexes)
      for (const selection of table().select(`${id}_${index}`))
        if (selection.job.state === 'PENDING') finish(slices, table().split(selection));
  };
  const play = async (sequence) => {
    const before = await counted();
    const { id } = await addArray('regrouped', all.length);
    // The jobs are held, and so is each requeued one, so only `finish` ends them.
    for (const [step, indexes, isCopied] of [['scancel', all, true], ...sequence, ['scancel', all, true]]) {
      for (const job of table().membersOf(id)) job.isHeld = true;
      if (step === 'failover') await slices.open();
      else if (step === 'run') await ran(id, indexes);
      else await runSlurm(slices, 'person0', `${step} ${id}_[${indexes}]`);
      if (!isCopied) continue;
      await collect();
      const rows = await sql('SELECT job, count, record FROM job_history WHERE submission = $1', [id]);
      const named = rows.map(({ job }) => parseJobName(job).indexes!);
      expect(named.flat().sort()).toEqual(all);
      expect(rows.map(({ record }) => JSON.parse(record).job.indexes)).toEqual(named);
      expect(rows.map(({ count }) => count)).toEqual(named.map(({ length }) => length));
      expect(await counted()).toBe(before + all.length);
    }
    const completed = await sql(
      "SELECT element FROM job_history WHERE submission = $1 AND state = 'COMPLETED'",
      [id],
    );
    for (const { state, indexes } of table().membersOf(id))
      if (state === 'COMPLETED') expect(completed).toContainEqual({ element: indexes[0] });
  };
  await fc.assert(fc.asyncProperty(steps, play), { seed: 80, numRuns: 15, endOnFailure: true });
});

test('a restored database gets the primary’s jobs again', async () => {
  await sql("DELETE FROM job_history WHERE name = 'again'; UPDATE job_queue SET receipt = NULL");
  await collector.beforeStop(drvmId);
  expect(await stored('again')).toHaveLength(1);
});

test('a damaged spill file is kept, and does not block the copy', async () => {
  writeFileSync(`${slices.folder}/job-history/0.json`, '[{"id"');
  await slices.open();
  const log = jest.spyOn(console, 'error').mockImplementation(() => {});
  finish(slices, await addJob(slices, 1, { name: 'later' }));
  await until('the job is copied', async () => {
    await collect();
    return (await stored('later')).length === 1;
  });
  log.mockRestore();
  expect(spillFiles()).toContain('0.json.damaged');
});

describe('the searchable list', () => {
  const idsOf = async (query: string, client?) => (await search(query, client)).items.map(({ id }) => id);

  test('has every job on exactly one page, and links those that the primary has', async () => {
    const jobs = [];
    for (let cursor = ''; cursor !== null;) {
      const page = await search(`drvm=lab&name=SWEE&limit=500&cursor=${cursor}`);
      jobs.push(...page.items);
      cursor = page.nextCursor;
    }
    expect(jobs.map(({ id }) => Number(id.slice(2)))).toEqual(jobs.map((_, position) => ELEMENTS - position));
    expect([jobs.length, jobs[0].hasPage, jobs.at(-1).hasPage]).toEqual([ELEMENTS, true, false]);
    expect(jobs[0]).toMatchObject({ drvm: 'lab', department: 'physics', user: 'person0', personId: 'id0' });
  });

  test("finds a personal project's jobs under the project above it, and no other project's", async () => {
    const foundIn = async (project: string) => {
      await sql("UPDATE job_history SET project = $1 WHERE job = '1'", [project]);
      return idsOf('project=optics');
    };
    expect(await foundIn('optics.person0')).toEqual(['1']);
    expect(await foundIn('optics.v2')).toEqual([]);
    expect(await foundIn('optics')).toEqual(['1']);
  });

  test('filters by project, state, person, partition and dates, and refuses what is malformed', async () => {
    const day = (ago: number) => new Date(Date.now() - ago * DAY_MS).toISOString().slice(0, 10);
    for (const query of [
      'project=optics',
      'state=FAILED&user=person0&partition=main',
      `from=${day(39)}&to=${day(40)}`,
    ])
      expect(await idsOf(query)).toEqual(['1']);
    for (const query of ['project=optic', 'partition=gpu', 'name=%25', `from=${day(38)}&to=${day(2)}`])
      expect(await idsOf(query)).toEqual([]);
    for (const query of ['state=RUNNING', 'from=yesterday', 'cursor=WyJ4Il0', 'name=%00'])
      expect([query, (await api.admin.get(`/job-history?${query}`)).status]).toEqual([query, 400]);
    expect((await api.admin.get('/job-history?drvm=nowhere')).status).toBe(404);
  });

  test('shows a job to those who see its queue', async () => {
    const [member, auditor, admin, stranger] = [
      await api.clientFor('member', 'physics'),
      await api.clientFor('auditor', null),
      await api.clientFor('tenant-admin', 'physics'),
      await api.clientFor('tenant-admin', 'biology'),
    ];
    const counts = () =>
      Promise.all(
        [member, auditor, admin, stranger].map(
          async (client) => (await idsOf('project=optics', client)).length,
        ),
      );
    expect(await counts()).toEqual([1, 1, 1, 0]);
    expect((await stranger.get('/job-history?drvm=lab')).status).toBe(404);
    await sql('UPDATE drvm SET is_private = true');
    expect(await counts()).toEqual([0, 0, 1, 0]);
    await sql('UPDATE drvm SET is_private = false');
  });
});

test('departments that share the DRVM see only their own jobs, in the list and in sacct', async () => {
  const [{ id: biology }] = await sql("SELECT id FROM tenant WHERE name = 'biology'");
  await sql(
    "INSERT INTO drvm_share (id, drvm_id, tenant_id, access) VALUES (gen_random_uuid(), $1, $2, 'use')",
    [drvmId, biology],
  );
  await slices.parts.people.table.setDepartment('person1', biology);
  finish(slices, await addJob(slices, 0, { name: 'shared' }));
  finish(slices, await addJob(slices, 1, { name: 'shared' }, { departmentId: biology }));
  await collect();
  const seenBy = async (role, tenant, drvm = '') =>
    (await search(`name=shared${drvm}`, await api.clientFor(role, tenant))).items.map(
      (job) => job.department,
    );
  expect(await seenBy('member', 'physics', '&drvm=lab')).toEqual(['physics']);
  expect(await seenBy('auditor', 'physics')).toEqual(['physics']);
  expect(await seenBy('member', 'biology', '&drvm=lab')).toEqual(['biology']);
  expect(await seenBy('tenant-admin', 'biology')).toEqual(['biology']);
  expect(await seenBy('tenant-admin', 'physics')).toEqual(['biology', 'physics']);
  // Job 1 is only in the history.
  expect(await listed('-a -S now-60days -A optics -o JobID', 'person1')).toEqual([]);
  expect(await listed('-j 1,2_1 -o JobID', 'person1')).toEqual([]);
  expect(await runSlurm(slices, 'person1', 'seff 1')).toMatchObject({ stdout: '', code: 2 });

  await sql('DELETE FROM drvm_share');
  expect(await seenBy('member', 'biology')).toEqual([]);
  expect(await seenBy('tenant-admin', 'biology', '&drvm=lab')).toEqual(['biology']);
  await slices.parts.people.table.setDepartment('person1', undefined);
});

test('Prometheus gets the queue’s length, outcomes and waits by partition', async () => {
  await addArray('waiting', 7);
  await slices.open();
  await collect();
  const response = await fetch(`${api.url}/api/v1/metrics`, {
    headers: { authorization: `Bearer ${token}` },
  });
  const lines = (await response.text()).split('\n');
  const labels = 'tenant="physics",drvm="lab",partition="main"';
  expect(lines).toContain(`drvs_queue_pending_jobs{${labels}} 7`);
  expect(lines).toContain(`drvs_queue_cpus{${labels}} 64`);
  expect(lines).toContain(`drvs_queue_ended_jobs_total{${labels},state="FAILED"} 2`);
  const waits = (bound) =>
    Number(lines.find((line) => line.includes(`${labels},le="${bound}"}`)).split(' ')[1]);
  expect(waits('86400') - waits('43200')).toBe(1);
});

test('the jobs of a retired account are not listed for the next person of its name', async () => {
  const { name } = await slices.primary.methods['account.reassign']({ name: 'person1', personId: null });
  await slices.open();
  const { people } = slices.parts;
  const account = people.table.named(name);
  const old = await addJob(slices, 1, { name: 'retired' }, { owner: { name: 'person1', uid: account.uid } });
  finish(slices, old);
  await collect();
  await slices.primary.handOver(5_000);
  writeFileSync(`${slices.folder}/jobs.jsonl`, '');
  await slices.open();
  expect(await listed('--name retired -o User', 'person1')).toEqual([]);
  expect(await listed(`--name retired -u ${name} -o User`)).toEqual([name]);
});

test('ids that start again on fresh storage replace no earlier job', async () => {
  await useFreshStorage();
  finish(slices, await addJob(slices, 0, { name: 'new' }));
  await collect();
  expect(await listed('-j 1 -o JobName')).toEqual(['new']);
  expect(await listed('-S now-60days -s F,CD -E now+1 -A optics, --name new -o JobID')).toEqual(['1']);
  expect(await listed('-S now-60days -A optics -o JobID,State')).toEqual(['1|FAILED']);
  await useFreshStorage();
  expect(await listed('-j 1 -o JobName')).toEqual(['new']);
});

test('a deletion copies the last jobs, which administrators read until the sweep removes them', async () => {
  finish(slices, await addJob(slices, 0, { name: 'last' }));
  const operation = await cluster.rest(token, 'DELETE', 'drvms/lab');
  await cluster.rest(token, 'GET', `operations/${operation.id}/wait?timeoutSeconds=120`);
  expect(await sql('SELECT FROM drvm')).toEqual([]);
  const count = async (role) =>
    (await search('name=last', await api.clientFor(role, 'physics'))).items.length;
  expect([await count('tenant-admin'), await count('member')]).toEqual([1, 0]);
  expect((await search('drvm=lab&name=last')).items).toMatchObject([{ drvm: 'lab', hasPage: false }]);
  const sweep = (days) => api.app.get(RetentionService, { strict: false }).sweep(Date.now() + days * DAY_MS);
  await sweep(731 - 39);
  expect((await search('project=optics')).items).toHaveLength(1);
  await sweep(790);
  expect([(await search('project=optics')).items.length, await stored('last')]).toEqual([0, ['1 COMPLETED']]);
});
