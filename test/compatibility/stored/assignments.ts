// A course's assignment: its deadlines, the record of its hand-out, and the copies in the database.
import { readFile, writeFile } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import { putFile } from '../../support/drvm-files.js';
import { eventually } from '../../support/stack.js';
import { RECORDING_LIFETIME_DAYS, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const ASSIGNMENTS = 'courses/networks/assignments';
const inSeconds = (seconds: number) => new Date(Date.now() + seconds * 1_000).toISOString();

export function assignmentTests(site: StoredSite) {
  const { drvs, rest } = site;
  const submissions = () => site.stack.list(`${ASSIGNMENTS}/first/submissions`);
  const setDeadline = (seconds: number, user?: string) =>
    rest('PUT', `${ASSIGNMENTS}/first/deadline`, { dueAt: inSeconds(seconds), user });
  const untilCopied = (count: number) =>
    eventually(
      `${count} folders are copied`,
      async () => (await submissions()).filter(({ copy }) => copy).length === count,
    );
  const records = async () => ({
    assignments: await site.stack.list(ASSIGNMENTS),
    submissions: await submissions(),
  });

  const stored = site.store('assignments', async () => {
    await writeFile(site.local('roster.csv'), 'username\nmaria\npablo\n');
    await writeFile(site.local('work.py'), 'todo\n');
    await drvs('template create class --tenant physics --dvos linux --cpu 0.5 --memory 300Mi --disk 1Gi');
    await drvs(
      'course create networks --tenant physics --template class --roster roster.csv --no-invitations',
    );
    await drvs('course hand-out networks work.py --to /home/first');
    await rest('POST', ASSIGNMENTS, { name: 'first', path: '/home/first', dueAt: inSeconds(3_600) });
    await drvs('drvm start networks-maria');
    await putFile(site.stack, 'networks-maria', '/home/first/work.py', 'solución\n');
    await setDeadline(RECORDING_LIFETIME_DAYS * 86_400, 'pablo');
    await setDeadline(4);
    await untilCopied(1);
    await putFile(site.stack, 'networks-maria', '/home/first/work.py', 'too late\n');
    await drvs('drvm stop networks-maria');
    return records();
  });

  test('its assignment keeps its deadlines and its copy, and takes the copy that was still to come', async () => {
    expect(await records()).toMatchObject(stored);
    await setDeadline(4, 'pablo');
    await untilCopied(2);
    expect(await submissions()).toMatchObject([
      { copy: { files: 1, changed: 1 } },
      { copy: { files: 1, changed: 0 } },
    ]);
    await drvs('assignment collect networks first');
    const archive = unzipSync(await readFile(site.local('first.zip')));
    expect(['maria', 'pablo'].map((name) => strFromU8(archive[`networks-first/${name}/work.py`]))).toEqual([
      'solución\n',
      'todo\n',
    ]);
  });
}
