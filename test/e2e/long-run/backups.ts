// Backups of the busy DRVM. Each must hold all that was acknowledged before it began.
import { expect } from '@jest/globals';
import { eventually } from '../../support/stack.js';
import { SLOW_MS, stack } from '../interactive/site.js';
import { drvs } from '../people/lab.js';
import { isAcknowledged } from './faults.js';

/** The acknowledged backups: their ids, and the files of each person. */
export const backups = [];

export async function backUp(people) {
  const files = people.map((person) => [person, person.acknowledgedFiles()]);
  const isDone = await isAcknowledged('a backup', async () => {
    backups.push({ id: (await drvs('backup create lab')).id, files });
  });
  // It may have begun all the same, and a second one would be refused.
  if (!isDone) await eventually('the unacknowledged backup ends', isNoneInProgress, SLOW_MS);
}

export const isBackup = ({ kind }) => kind.includes('backup');

/** Asks for the queued ones first, so that one that starts meanwhile is not missed. */
export const operationsInProgress = async () => [
  ...(await stack.list('operations?state=queued')),
  ...(await stack.list('operations?state=running')),
];

const isNoneInProgress = async () => !(await operationsInProgress()).some(isBackup);

/** Restores a backup in place, and looks for its files. */
export async function expectRestored({ id, files }) {
  expect(files.flatMap(([, wanted]) => wanted)).not.toEqual([]);
  await drvs(`backup restore ${id} --yes`);
  for (const [person, wanted] of files) await person.expectFiles(wanted);
}
