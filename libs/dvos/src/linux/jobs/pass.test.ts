import { afterEach, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { MockSlices } from '../../../../../test/support/mock-slices.js';
import { addJob, finish } from '../../../../../test/support/slurm-commands.js';
import { atOnce, BATCH_SIZE, ownTurn } from '../../driver/batches.js';

jest.setTimeout(120_000);

let site: MockSlices;
afterEach(() => {
  jest.restoreAllMocks();
  return site.close();
});

const requestOf = (cpus) => ({ ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryMiB: 64 });

async function openLongQueue(cpus, queue?) {
  site = await new MockSlices({ nodes: 1, people: 3, cpus, queue }).open();
  await Promise.all(Array.from({ length: BATCH_SIZE + 1 }, () => addJob(site, 0)));
  return site.primary;
}

/** The job is held, so that the test decides in which pass it is first seen. */
async function submit(person, cpus, job = {}, submission = {}) {
  const added = await addJob(site, person, job, { request: requestOf(cpus), ...submission });
  const payload = { argv: [], env: {}, cwd: '/home', stdin: false, script: btoa('#!/bin/sh\n') };
  await site.primary.jobs.table.payloads.write(added.id, payload);
  return added;
}

/** In the next pass, the jobs are released before the listing, and `change` follows it in the turn before the decision. */
function changeDuringPass(released, change) {
  const { scheduling } = site.primary;
  const listWaiting = scheduling.listWaiting.bind(scheduling);
  jest.spyOn(scheduling, 'listWaiting').mockImplementationOnce(function* () {
    for (const job of released) job.isHeld = undefined;
    const list = yield* listWaiting();
    void ownTurn().then(change);
    return list;
  });
}

test('a job that is held while a long queue is being decided on does not start', async () => {
  const { jobs } = await openLongQueue(1);
  const [first, second] = [await submit(0, 1), await submit(0, 1)];
  changeDuringPass([first, second], () => jobs.table.saveLater(Object.assign(first, { isHeld: true })));
  await jobs.changes.until(() => [first, second].some(({ state }) => state === 'RUNNING'));
  expect([first.state, second.state]).toEqual(['PENDING', 'RUNNING']);
});

test('the rest of an array starts once when an element is cancelled during the decision', async () => {
  const { jobs } = await openLongQueue(4);
  const array = await submit(0, 1, { indexes: [2, 1] }, { array: { count: 2 } });
  changeDuringPass([array], () => finish(site, array));
  await jobs.changes.until(() => array.state === 'RUNNING');
  expect(site.parts.table.all().map(({ record }) => record.job)).toEqual([array.id]);
});

test('a blocked job keeps its reserved room when it is changed during the decision', async () => {
  const { jobs, scheduling } = await openLongQueue(2);
  const [running, large] = [await submit(0, 1, { limitSeconds: 3_600 }), await submit(1, 2)];
  const small = await submit(1, 1, { limitSeconds: 7_200 });
  running.isHeld = undefined;
  await jobs.changes.until(() => running.state === 'RUNNING');
  large.isHeld = undefined;
  await jobs.changes.until(() => scheduling.reasonOf(large) === 'Resources');
  const changed = Promise.withResolvers();
  changeDuringPass([small], () => changed.resolve(jobs.table.save(Object.assign(large, { name: 'new' }))));
  const run = jest.spyOn(scheduling, 'run');
  await changed.promise;
  await jobs.changes.until(() =>
    run.mock.calls.some(([list]) => list.waiting.some(({ id }) => id === small.id)),
  );
  expect([small.state, scheduling.reasonOf(large)]).toEqual(['PENDING', 'Resources']);
});

test('a list of waiting jobs whose steps alternate with changes and other lists equals one made from scratch', async () => {
  const queue = { maxCpus: 6, licenses: [{ name: 'matlab', count: 3 }] };
  site = await new MockSlices({ nodes: 1, people: 3, cpus: 4, queue }).open();
  const { jobs, scheduling } = site.primary;
  jest.spyOn(jobs, 'wake').mockReturnValue();
  jest.spyOn(scheduling, 'run').mockReturnValue();
  const run = { key: 'key', startedAt: 0, pausedMs: 0, steps: [], nextStep: 0, cpuMs: 0, peakBytes: 0 };
  const parts = [{ pid: 7, node: 'node0', ranks: 1, cpus: 1, memoryMiB: 64, gpus: 0 }];
  const kinds = fc.record({
    person: fc.nat(2),
    cpus: fc.integer({ min: 1, max: 5 }),
    count: fc.integer({ min: 1, max: 4 }),
    nice: fc.nat(2),
    matlab: fc.nat(1),
    isRunning: fc.boolean(),
  });
  function add({ person, cpus, count, nice, matlab, isRunning }) {
    const indexes = Array.from({ length: count }, (_, at) => count - at);
    const fields = isRunning ? { state: 'RUNNING', run: { ...run, parts } } : { indexes };
    const request = { ...requestOf(cpus), licenses: { matlab } };
    const array = isRunning ? undefined : { count, maxRunning: 3 };
    return addJob(site, person, { isHeld: undefined, nice, ...fields }, { request, array });
  }
  const changes = {
    hold: (job) => jobs.table.saveLater(Object.assign(job, { isHeld: true })),
    cancelElement: (job) => finish(site, job),
    submit: () => void add({ person: 0, cpus: 1, count: 1, nice: 0, matlab: 1, isRunning: false }),
    list: () => scheduling.state(),
  };
  const events = fc.array(fc.tuple(fc.nat(6), fc.constantFrom(...Object.keys(changes)), fc.nat()), {
    maxLength: 5,
  });
  const property = fc.asyncProperty(
    fc.array(kinds, { minLength: 1, maxLength: 12 }),
    events,
    async (all, between) => {
      const added = await Promise.all(all.map(add));
      const before = atOnce(scheduling.listWaiting());
      const steps = scheduling.listWaiting();
      const done = Promise.withResolvers();
      const changed = jobs.table.changedDuring(done.promise);
      const touched = new Set();
      let step = steps.next();
      for (const [afterSteps, name, nth] of between) {
        for (let left = afterSteps; left > 0 && !step.done; left--) step = steps.next();
        const job = added[nth % added.length];
        if (job.state !== 'PENDING') continue;
        if (name === 'hold' || name === 'cancelElement') touched.add(job.id);
        changes[name](job);
      }
      const { waiting } = step.done ? step.value : atOnce(steps);
      done.resolve();
      const changedIds = [...(await changed).intersection(new Set(added))].map(({ id }) => id);
      for (const job of jobs.table.active()) finish(site, Object.assign(job, { indexes: undefined }));
      expect(new Set(changedIds)).toEqual(touched);
      // A changed job may leave more of a limit to the jobs behind it, so only those before it are compared.
      const ahead = (list) =>
        list.slice(
          0,
          [...before.waiting, {}].findIndex(({ id }) => !id || touched.has(id)),
        );
      if (touched.size === 0) expect(waiting).toEqual(before.waiting);
      else if ([...touched].every((id) => before.waiting.some((entry) => entry.id === id)))
        expect(ahead(waiting)).toEqual(ahead(before.waiting));
    },
  );
  await fc.assert(property, { seed: 80, numRuns: 100 });
});

test('prepared views of running jobs give the same result as new ones, whatever happens to their tasks meanwhile', async () => {
  site = await new MockSlices({ nodes: 3, people: 3, cpus: 2 }).open();
  const { jobs, scheduling } = site.primary;
  const { table } = site.parts;
  const all = await Promise.all([0, 1, 2, 0].map((person) => submit(person, 1, { limitSeconds: 3_600 })));
  for (const job of all) job.isHeld = undefined;
  await jobs.changes.until(() => all.every((job) => job.state === 'RUNNING' && !jobs.isBusy(job)));
  const tasks = all.map(({ run }) => table.known(run.parts[0].pid));
  let now = Date.now();
  jest.spyOn(Date, 'now').mockImplementation(() => now);
  const containers = new Set();
  jest.spyOn(table, 'containersOf').mockImplementation((pid) => (containers.has(pid) ? [{ pid: 0 }] : []));
  const changes = {
    claim: (at, isOn) =>
      Object.assign(tasks[at], { destination: isOn ? (tasks[at].index + 1) % 3 : undefined }),
    move: (at, isOn) => Object.assign(tasks[at].record, { node: isOn ? 'node1' : 'node2' }),
    freeze: (at, isOn) => Object.assign(tasks[at], { state: isOn ? 'migrating' : 'running' }),
    pin: (at, isOn) => Object.assign(tasks[at].record, { pinned: isOn ? 'a socket' : undefined }),
    container: (at, isOn) => containers[isOn ? 'add' : 'delete'](tasks[at].pid),
    complete: (at, isOn) => Object.assign(all[at], { state: isOn ? 'COMPLETING' : 'RUNNING' }),
    holdMoves: (_, isOn) => scheduling.claims.set('key', { closed: [], arrivals: [] }, isOn ? 60_000 : 0),
    wait: () => (now += 1_000),
  };
  const events = fc.array(
    fc.tuple(fc.constantFrom(...Object.keys(changes)), fc.nat(3), fc.boolean(), fc.nat(2)),
  );
  let reused = 0;
  const property = fc.property(events, (between) => {
    const steps = scheduling.prepareRunning();
    let step = steps.next();
    for (const [name, at, isOn, thenSteps] of between) {
      changes[name](at, isOn);
      for (let left = thenSteps; left > 0 && !step.done; left--) step = steps.next();
    }
    const prepared = step.done ? step.value : atOnce(steps);
    const views = scheduling.running(prepared);
    const fresh = scheduling.running();
    for (const change of Object.values(changes)) for (const at of all.keys()) change(at, false);
    expect(views).toEqual(fresh);
    reused += views.filter((view, at) => view === prepared.byJob.get(all[at])?.view).length;
  });
  await fc.assert(property, { seed: 80, numRuns: 500 });
  expect(reused).toBeGreaterThan(500);
});
