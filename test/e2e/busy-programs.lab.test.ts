// Real programs that start, fork and end all the time, moved at arbitrary moments.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../support/drvm-files.js';
import { startTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { createDrvm, type Drvm, print, tally } from './sessions/drvm.js';

const SCRIPT = readFileSync(join(import.meta.dirname, 'programs/busy/workloads.sh'), 'utf8');
const WORKLOADS = SCRIPT.match(/^\w+(?=\(\) \{)/gm);
const MOVES = 10;
/** Some moments refuse a move, such as that of a `vfork`. */
const MAX_REFUSALS = 3;
jest.setTimeout(SLOW_MS);

describeAsRoot('A busy program', () => {
  describeWith(
    'ssh',
    'debian-sources',
    'cc',
    'java',
    'nodejs',
    'numpy',
    'parallel',
    'r',
  )('under repeated moves', () => {
    let drvm: Drvm;
    setUpSite();
    beforeAll(async () => {
      drvm = await createDrvm('busy');
      await putFile(stack, 'busy', '/home/workloads.sh', SCRIPT);
    });

    test.each(WORKLOADS)('moves, and gets its results: %s', async (name) => {
      const repeat = join(drvm.makeFolder(name), 'repeat');
      writeFileSync(repeat, '');
      const { pid } = await startTask(stack, 'busy', ['bash', 'workloads.sh', name]);
      const refusals = [];
      for (let move = 0; move < MOVES; move++) {
        await sleep(100 + 50 * move);
        const refusal = await drvm.move(pid).catch(String);
        if (refusal) refusals.push(refusal);
      }
      rmSync(repeat);
      await drvm.ending(pid, 120);
      for (const line of tally(refusals)) print(line);
      expect(await stack.printed('busy', pid)).toBe('finished\n');
      expect(refusals.length).toBeLessThanOrEqual(MAX_REFUSALS);
    });
  });
});
