// The busy site under seeded actions and faults. LONG_RUN_SEED and LONG_RUN_MINUTES choose the run.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from '@jest/globals';
import { SeededRandom } from '../../libs/drvmm-core/src/simulation/seeded-random.js';
import { signalTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { untilHolds } from '../support/stack.js';
import {
  addColleagues,
  closeSessions,
  expectResults,
  expectSessions,
  NODES,
  occupy,
  setUpBusySite,
} from './busy-site/site.js';
import { rest, SLOW_MS, stack } from './interactive/site.js';
import {
  addLender,
  addPartitions,
  FAULTS,
  ROUTINE,
  removeHostFiles,
  saves,
  startSite,
} from './long-run/administrator.js';
import { backUp, backups, expectRestored } from './long-run/backups.js';
import { allocations, expectSoundLedger } from './long-run/ledger.js';
import { growthOf, measureLevels } from './long-run/levels.js';
import { expectExplainedRuns, Person, totals } from './long-run/people.js';
import { removeService, startService, visitService, visits } from './long-run/service.js';
import { drvs } from './people/lab.js';

const SEED = Number(process.env.LONG_RUN_SEED ?? 1);
const RUN_MS = Number(process.env.LONG_RUN_MINUTES ?? 60) * 60_000;
/** The last shift has no faults, because a restart would hide a leak. */
const SHIFTS = 4;
const PAUSE_MS = {
  person: [2_000, 15_000],
  administrator: [2_000, 15_000],
  backup: [20_000, 90_000],
  visitor: 1_000,
};
const ACTIONS = { ...ROUTINE, ...FAULTS };

const random = new SeededRandom(SEED);
const backupRandom = new SeededRandom(SEED, 1);
const people = ['ana', 'beto', 'carla', 'dario', 'eva'].map(
  (name, at) => new Person(name, new SeededRandom(SEED, 2 + at)),
);
const done = {};

const say = (text) =>
  process.stderr.write(`${new Date().toISOString().slice(11, 19)} long run ${SEED}: ${text}\n`);

const figures = (levels) =>
  JSON.stringify({ ...done, backups: backups.length, saves, visits, ...totals, ...levels });

/** Repeats an action until the shift ends. A failure ends the shift. */
async function repeat(shift, action, pauseMs) {
  try {
    while (!shift.signal.aborted) {
      await action();
      await sleep(pauseMs(), undefined, shift).catch(() => {});
    }
  } finally {
    shift.abort();
  }
}

/**
 * Lets everybody work, checks the results, and leaves the site empty.
 * @param actions the administrator's, by name
 */
async function workShift(actions: Iterator<string>) {
  const shift = new AbortController();
  async function administer() {
    const { value: name } = actions.next();
    if (name === undefined) return shift.abort();
    const node = random.pick(NODES);
    say(`${name}, ${node}`);
    await ACTIONS[name](node, random.pick(people));
    await expectSessions();
    done[name] = (done[name] ?? 0) + 1;
  }
  await Promise.all([
    repeat(shift, administer, () => random.between(...PAUSE_MS.administrator)),
    repeat(
      shift,
      () => backUp(people),
      () => backupRandom.between(...PAUSE_MS.backup),
    ),
    repeat(shift, visitService, () => PAUSE_MS.visitor),
    ...people.map((person) =>
      repeat(
        shift,
        () => person.act(),
        () => person.random.between(...PAUSE_MS.person),
      ),
    ),
  ]);
  await removeService();
  await expectResults(expectExplainedRuns);
  for (const person of people) await person.expectNothingLost();
  await drvs('backup verify lab');
  await closeSessions();
  await rest('DELETE', 'drvms/lab/applications/jupyterlab', undefined, 'dario');
  // Login tasks would stay for five minutes.
  for (const { pid } of await stack.list('drvms/lab/processes'))
    await signalTask(stack, 'lab', pid, 'SIGKILL');
  await untilHolds('the site is empty', async () =>
    expect(await stack.list('drvms/lab/processes')).toEqual([]),
  );
}

async function prepare() {
  await addColleagues();
  await addPartitions();
  await startService();
}

function* drawFrom(actions, durationMs) {
  for (const endMs = Date.now() + durationMs; Date.now() < endMs;) yield random.pick(Object.keys(actions));
}

describeAsRoot('A full, busy site', () => {
  describeWith(
    'ssh',
    'busybox',
    'squashfs',
    'openmpi',
    'restic',
    'machines',
  )(`with the actions and faults of seed ${SEED}`, () => {
    setUpBusySite({ start: startSite, prepare });
    afterAll(removeHostFiles);
    test(
      'loses nothing that it acknowledged, explains each restart of a job, and leaks nothing',
      async () => {
        await addLender();
        const first = await allocations();
        await expectSoundLedger(first);
        await workShift(Object.keys({ ...FAULTS, ...ROUTINE }).values());
        await untilHolds('the ledger adds up', () => expectSoundLedger(first));
        const warm = await measureLevels();
        say(`after the warm-up: ${figures(warm)}`);

        const lastBackups = [];
        for (let shift = 1; shift <= SHIFTS; shift++) {
          await startService();
          await occupy();
          await workShift(drawFrom(shift < SHIFTS ? ACTIONS : ROUTINE, RUN_MS / SHIFTS));
          lastBackups.push(backups.at(-1));
          await untilHolds('the ledger adds up', () => expectSoundLedger(first));
          say(`after shift ${shift}: ${figures(await measureLevels())}`);
        }
        // A restore changes the levels, so they come first. One failure must not hide the other after an hour.
        const [levels] = await Promise.allSettled([
          untilHolds('the levels are back', async () =>
            expect(growthOf(warm, await measureLevels())).toEqual([]),
          ),
        ]);
        if (levels.reason) say(levels.reason.message);
        for (const backup of lastBackups) await expectRestored(backup);
        expect(Object.values(saves)).not.toContain(0);
        expect(levels).toEqual({ status: 'fulfilled', value: true });
      },
      RUN_MS + 3 * SLOW_MS,
    );
  });
});
