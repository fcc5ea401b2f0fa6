// Debian's programs, moved at arbitrary moments between nodes whose device numbers differ, and compared with unmoved runs.
import { existsSync, globSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { SeededRandom } from '../../libs/drvmm-core/src/simulation/seeded-random.js';
import { putFile } from '../support/drvm-files.js';
import { startTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { createDrvm, type Drvm, print, tally, textOf } from './sessions/drvm.js';
import { expectDifferentDevices, setUpPoolViews, VIEW_NODES } from './sessions/pool-views.js';

const SEED = Number(process.env.PROGRAMS_SEED ?? 1);
const MOVES = Number(process.env.PROGRAMS_MOVES ?? 3);
/** Some moments refuse a move, such as that of a `vfork` or of a half-read folder. */
const MAX_ATTEMPTS = 3 * MOVES;
const MAX_WAIT_MS = 700;
const HANG_SECONDS = 120;
const SCRIPTS = join(import.meta.dirname, 'programs/real');
const PROGRAMS = textOf(join(SCRIPTS, 'uses.sh')).match(/(?<=^use_)\w+/gm);
/** These walk a tree nearly all the time, which may pin them. */
const MAY_STAY = { tmp: ['tar', 'find', 'du', 'busybox_find'], home: ['busybox_find'] };
const PLACES = ['tmp', 'home'];
jest.setTimeout(SLOW_MS);

/**
 * @param disturb the program is repeated until this returns
 * @returns the output, files and exit code of each round
 */
async function runRounds(
  drvm: Drvm,
  place: string,
  program: string,
  disturb?: (pid: number) => Promise<void>,
) {
  const name = `${disturb ? 'moved' : 'plain'}-${program}`;
  const folder = drvm.makeFolder(name);
  if (disturb) writeFileSync(join(folder, 'repeat'), '');
  const command = ['bash', 'rounds.sh', program, `/home/${name}`, `/${place}/${name}/work`];
  const { pid } = await startTask(stack, drvm.name, command);
  try {
    await eventually(`${name} starts`, async () => existsSync(join(folder, 'started')));
    await disturb?.(pid);
    rmSync(join(folder, 'repeat'), { force: true });
    const ending = await drvm.ending(pid, HANG_SECONDS);
    expect({ ...ending, printed: await stack.printed(drvm.name, pid) }).toMatchObject({
      exitCode: 0,
      printed: '',
    });
    return globSync(`${folder}/round-*`).map(textOf);
  } finally {
    await drvm.kill(pid);
  }
}

async function runPlainAndMoved(drvm: Drvm, place: string, program: string) {
  const random = new SeededRandom(SEED, PROGRAMS.indexOf(program) * PLACES.length + PLACES.indexOf(place));
  const [expected] = await runRounds(drvm, place, program);
  expect(expected).toMatch(/exit code 0\n$/);
  const refusals = [];
  const attempts = MAY_STAY[place].includes(program) ? MOVES : MAX_ATTEMPTS;
  let moves = 0;
  const rounds = await runRounds(drvm, place, program, async (pid) => {
    while (moves < MOVES && moves + refusals.length < attempts) {
      await sleep(random.below(MAX_WAIT_MS));
      const refusal = await drvm.move(pid);
      if (refusal) refusals.push(refusal);
      else moves++;
    }
  });
  const harmed = rounds.filter((round) => round !== expected).length;
  const counts = `${moves} moved, ${refusals.length} stayed; ${harmed} of ${rounds.length} rounds harmed`;
  print([`${program} in /${place}: ${counts}`, ...tally(refusals)].join('\n'));
  return { place, expected, rounds, moves, refusals };
}

describeAsRoot('Real programs', () => {
  describeWith('ssh')('in /tmp and /home', () => {
    setUpSite();
    describeWith(
      'bindfs',
      'busybox',
      'cc',
      'compressors',
      'debian-sources',
      'java',
      'nodejs',
      'r',
      'real-programs',
      'sqlite3',
      'vim',
    )('under repeated moves', () => {
      /** One for each place, since the move of a task with locks freezes the others of its DRVM. */
      let drvms: Drvm[];
      const total = { moved: 0, stayed: 0 };
      setUpPoolViews();
      beforeAll(async () => {
        drvms = await Promise.all(PLACES.map((place) => createDrvm(`in-${place}`, undefined, VIEW_NODES)));
        for (const { name } of drvms)
          for (const file of readdirSync(SCRIPTS))
            await putFile(stack, name, `/home/${file}`, textOf(join(SCRIPTS, file)));
      });
      afterAll(() => {
        print(`PROGRAMS_SEED=${SEED}: ${total.moved} moved, ${total.stayed} stayed`);
      });

      test('find another device number of /home on each node', () => expectDifferentDevices(drvms.at(-1)));

      test.each(PROGRAMS)('get the results of an unmoved run: %s', async (program) => {
        const runs = await Promise.all(
          PLACES.map((place, at) => runPlainAndMoved(drvms[at], place, program)),
        );
        for (const { moves, refusals } of runs) {
          total.moved += moves;
          total.stayed += refusals.length;
        }
        expect(runs.map(({ place, rounds }) => [place, ...new Set(rounds)])).toEqual(
          runs.map(({ place, expected }) => [place, expected]),
        );
        const pinned = runs.filter(({ place, moves }) => moves === 0 && !MAY_STAY[place].includes(program));
        expect(pinned.map(({ place }) => place)).toEqual([]);
      });
    });
  });
});
