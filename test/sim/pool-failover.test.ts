// Primaries of consecutive terms use one state folder at the same time, with the real claims, journal, scripts, output and checkpoints.
import { mkdir, readlink, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { JobPayloads } from '../../libs/dvos/src/linux/jobs/records/job-payloads.js';
import { StoredCheckpoints } from '../../libs/dvos/src/linux/migration/stored-checkpoints.js';
import { PoolJournal } from '../../libs/dvos/src/processes/journal.js';
import { listSegments, OutputLog } from '../../libs/dvos/src/processes/output-log.js';
import { decodeRecords } from '../../libs/dvos/src/processes/segments.js';
import { stakeClaim } from '../../libs/dvos/src/supervisor/state/claims.js';
import { TermFolder } from '../../libs/dvos/src/supervisor/state/term-folder.js';
import { labTest } from '../support/lab.js';
import { explore, mountOf } from './simulated-pool.js';

jest.setTimeout(1_800_000);
const { error: logError } = console;
// A spy would keep the errors of every run.
beforeAll(() => {
  console.error = () => {};
});
afterAll(() => {
  console.error = logError;
});

const SUPERSEDED = new Error('superseded');
function ignoreRefusal(error) {
  if (error !== SUPERSEDED && error.syscall !== 'simulated') throw error;
}

/** Each has what a primary does in its term, and what must hold for the server's files at every moment. */
const SCENARIOS = {
  journal(files) {
    files.set('/jobs.jsonl', { data: '"0a"\n' });
    const acknowledged = ['0a'];
    const tables = [];
    return {
      async serve(state, term) {
        const table = [];
        await PoolJournal.replay(state, 'jobs.jsonl', (entry) => table.push(entry));
        tables[term] = table;
        const journal = new PoolJournal(state, 'jobs.jsonl', () => table);
        // The first write is a rewrite, and the second an append.
        for (const entry of [`${term}a`, `${term}b`]) {
          table.push(entry);
          await journal.append(entry).then(() => acknowledged.push(entry), ignoreRefusal);
        }
      },
      violation() {
        const stored = files
          .get('/jobs.jsonl')
          .data.split('\n')
          .slice(0, -1)
          .map((line) => line.slice(1, -1));
        const latest = tables.at(-1) ?? stored;
        if (acknowledged.some((entry) => !stored.includes(entry) || !latest.includes(entry)))
          return 'an acknowledged record is lost';
        return (
          stored.some((entry) => !latest.includes(entry)) && 'the journal has a record that the primary lacks'
        );
      },
    };
  },

  /** The successor reuses the id of a submission that has failed. */
  script(files) {
    let isAcknowledged = false;
    return {
      async serve(state, term) {
        const payloads = new JobPayloads(state);
        await payloads.write(1, { term });
        if (term === 1) await payloads.remove(1);
        else isAcknowledged = true;
      },
      violation: () =>
        isAcknowledged && files.get('/jobs/1.json')?.data !== '{"term":2}' && 'a script is lost',
    };
  },

  /** The task repeats for each primary what that has not found on the pool. */
  output(files) {
    const printed = 'abcd';
    let acknowledgedEnd = 0;
    return {
      async serve(state) {
        const log = new OutputLog(state, 1, (await listSegments(state)).get(1));
        await log.findEnd();
        let isRefused = false;
        const guard = state.guard.bind(state);
        state.guard = (work) =>
          guard(work).catch((error) => {
            isRefused = true;
            throw error;
          });
        for (const letter of printed.slice(log.end, log.end + 2)) {
          log.append('stdout', Buffer.from(letter));
          await log.flush();
          if (isRefused) return;
          acknowledgedEnd = Math.max(acknowledgedEnd, log.end);
        }
      },
      violation() {
        const pieces = [...files]
          .filter(([path]) => /^\/output\/1\.\d$/.test(path))
          .flatMap(([path, { data }]) =>
            decodeRecords('plain', Buffer.from(data, 'latin1'), Number(path.at(-1))),
          );
        if (pieces.some(({ offset, bytes }) => String(bytes) !== printed[offset])) return 'output is garbled';
        return (
          [...printed.slice(0, acknowledgedEnd)].some(
            (_, at) => !pieces.some(({ offset }) => offset === at),
          ) && 'output is lost'
        );
      },
    };
  },

  checkpoint(files) {
    const shell = { run: (_script, folder, id) => rm(`${folder}/${id}`).then(() => ({ code: 0 })) };
    let isStored = false;
    return {
      async serve(state, term) {
        if (term === 1) return new StoredCheckpoints(state, shell).removeAllBut(() => new Set());
        await mkdir(`${state.path}/checkpoints/new`);
        isStored = true;
      },
      violation: () => isStored && !files.has('/checkpoints/new') && 'a checkpoint is lost',
    };
  },
};

function search(scenario, { faults = 0, mutate = (_state) => ({}) } = {}) {
  return explore((files) => {
    const { serve, violation } = SCENARIOS[scenario](files);
    async function run(index) {
      const pool = { path: mountOf(index), guard: (work) => work() };
      const claim = await stakeClaim(pool, { index, epoch: index, term: index + 1 });
      const state = new TermFolder(pool, claim, () => SUPERSEDED);
      Object.assign(state, mutate(state));
      await state.takeOver(false);
      await serve(state, claim.term);
    }
    return {
      programs: [0, 1].map((index) => () => run(index).catch(ignoreRefusal)),
      mayRun: (index) => index === 0 || files.has(`/primary/${index}`),
      violation,
    };
  }, faults);
}

async function expectSafe(scenario, faults) {
  const { states, ...failure } = await search(scenario, { faults });
  expect(failure).toEqual({});
  expect(states).toBeGreaterThan(100);
}

for (const scenario of Object.keys(SCENARIOS)) {
  test(`${scenario}: safe when either primary stalls or crashes at any call`, () => expectSafe(scenario, 0));
  labTest(`${scenario}: safe when, in addition, any call fails or loses its response`, () =>
    expectSafe(scenario, 1),
  );
}

const MUTATIONS = {
  'the check after an access': (state) => ({ guard: (work) => state.requireLatest().then(work) }),
  'any check in the guard': () => ({ guard: (work) => work() }),
  'the check between open and append': (state) => ({
    term: { requireLatest() {}, draftFolder: () => state.draftFolder() },
  }),
  'the check of a new draft folder': ({ path, claim }) => ({
    draftFolder: () => mkdir(`${path}/drafts.${claim.term}`).then(() => `${path}/drafts.${claim.term}`),
  }),
  'the removal of the former draft folder': (state) => ({
    draftFolder: () => state.requireLatest().then(() => state.path),
  }),
  'the copy of the journals': (state) => ({
    takeOver: () => TermFolder.prototype.takeOver.call(state, true),
  }),
  'the revalidation of cached names': ({ path, claim }) => ({
    requireLatest: () =>
      readlink(`${path}/primary/${claim.term + 1}`).then(() => Promise.reject(SUPERSEDED), ignoreRefusal),
  }),
};

test.each([
  ['the check after an access', 'journal'],
  ['any check in the guard', 'checkpoint'],
  ['the check between open and append', 'journal'],
  ['the check of a new draft folder', 'script'],
  ['the removal of the former draft folder', 'journal'],
  ['the removal of the former draft folder', 'script'],
  ['the removal of the former draft folder', 'output'],
  ['the copy of the journals', 'journal'],
  ['the revalidation of cached names', 'journal'],
])('without %s, the search finds a violation for the %s', async (guard, scenario) => {
  expect((await search(scenario, { mutate: MUTATIONS[guard] })).violation).toEqual(expect.any(String));
});
