import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test } from '@jest/globals';
import { JobTable } from './jobs/records/job-table.js';
import { queueBackupMethods } from './queue-backup.js';

const root = mkdtempSync(`${tmpdir()}/drvs-queue-`);
afterAll(() => rmSync(root, { recursive: true }));

const RUN = {
  key: 'k',
  startedAt: 1,
  parts: [],
  pausedMs: 0,
  steps: [],
  nextStep: 0,
  cpuMs: 0,
  peakBytes: 0,
};
const RUNNING = { state: 'RUNNING', run: RUN };
const COMPLETED = { state: 'COMPLETED', run: RUN, endedAt: 2 };
const afterOk = (job) => ({ dependency: { isAny: false, terms: [{ kind: 'afterok', job }] } });

async function newQueue(accounts?) {
  const state = { path: mkdtempSync(`${root}/state-`), guard: (work) => work() };
  const table = await JobTable.read(state);
  const methods = queueBackupMethods(table, { table: accounts }, (uid) => accounts[uid]);
  return {
    table,
    async submit(fields = {}, submission = {}) {
      const id = table.nextId();
      const request = { ranks: 1, cpusPerRank: 1, minParts: 1, maxParts: 1 };
      const job = { id, submission: id, name: 'job', state: 'PENDING', ...fields };
      const common = {
        id,
        kind: 'batch',
        user: 'ana',
        at: 0,
        weight: 1,
        cwd: '/home',
        request,
        mayRequeue: true,
      };
      await table.payloads.write(id, {
        argv: [],
        env: {},
        cwd: '/home',
        stdin: false,
        script: 'x'.repeat(300_000),
      });
      await table.add({ ...common, ...submission }, [job]);
      return job;
    },
    change: (job, fields) => table.save(Object.assign(job, fields)),
    async backUp() {
      const pages = [];
      for (let after = 0; after !== undefined; after = pages.at(-1).result.next)
        pages.push(await methods['job.export']({ after }));
      return pages;
    },
    /** @returns the table as the next primary reads it */
    async restore(pages) {
      for (const { body } of pages) await methods['job.import']({}, { body });
      return JobTable.read(state);
    },
  };
}

const statesIn = (table) =>
  table
    .all()
    .map((job) => `${table.nameOf(job)} ${job.state}${job.isHeld ? ' held' : ''}`)
    .sort();

test('an empty queue gets the unfinished batch jobs of a backup once, all held, and continues their ids', async () => {
  const [old, fresh] = [await newQueue(), await newQueue()];
  await old.submit(COMPLETED);
  await old.submit(afterOk('1'));
  await old.submit(RUNNING);
  await old.submit(RUNNING, { mayRequeue: false });
  await old.submit({ run: RUN, pid: 7 });
  const array = await old.submit({ indexes: [3, 2, 1] });
  await old.change(old.table.split({ job: array, indexes: [1] }), COMPLETED);
  await old.submit(RUNNING, { kind: 'interactive' });
  const pages = await old.backUp();
  expect(pages).toHaveLength(3);

  await fresh.restore(pages);
  const table = await fresh.restore(pages);
  expect(statesIn(table)).toEqual([
    '2 PENDING held',
    '3 PENDING held',
    '4 NODE_FAIL',
    '5 PENDING held',
    '6_1 COMPLETED',
    '6_[2-3] PENDING held',
  ]);
  expect(table.active().filter(({ run, pid }) => run || pid)).toEqual([]);
  expect(table.find(2).dependency.terms).toMatchObject([{ isMet: true }]);
  expect((await table.payloads.read(3)).script).toHaveLength(300_000);
  expect(table.nextId()).toBe(9);
});

test('jobs that have ended since the backup are held, unless they must not run again', async () => {
  const queue = await newQueue();
  const jobs = [
    await queue.submit(),
    await queue.submit(afterOk('1')),
    await queue.submit({}, { mayRequeue: false }),
    await queue.submit(),
    await queue.submit({ indexes: [2, 1] }),
  ];
  const pages = await queue.backUp();
  await queue.change(jobs[0], COMPLETED);
  jobs[1].dependency.terms[0].isMet = true;
  await queue.change(jobs[2], COMPLETED);
  await queue.change(jobs[3], { state: 'CANCELLED', endedAt: 2, decided: ['cancel'] });
  await queue.change(queue.table.split({ job: jobs[4], indexes: [1] }), COMPLETED);

  const table = await queue.restore(pages);
  expect(statesIn(table)).toEqual([
    '1 PENDING held',
    '2 PENDING held',
    '3 COMPLETED',
    '4 CANCELLED',
    '5_1 PENDING held',
    '5_2 PENDING held',
  ]);
  expect(table.find(1)).toMatchObject({ restarts: 1, detail: expect.stringContaining('ended as COMPLETED') });
  expect(table.find(2).dependency.terms[0].isMet).toBeUndefined();
});

test('a restored job gets the uid of its owner here, and neither replaces another job nor outlives its account', async () => {
  const old = await newQueue();
  for (const uid of [2_000, 2_000, 2_001]) await old.submit({}, { owner: { name: 'ana', uid } });
  const other = await newQueue({
    2000: { name: 'ana', uid: 2_005, personId: 'a' },
    2001: { name: 'ana.2001', uid: 2_001, personId: null },
  });
  await other.submit(COMPLETED, { at: 99 });

  const table = await other.restore(await old.backUp());
  expect(statesIn(table)).toEqual(['1 COMPLETED', '2 PENDING held']);
  expect(table.submissionOf(table.find(2)).owner).toEqual({ name: 'ana', uid: 2_005 });
});
