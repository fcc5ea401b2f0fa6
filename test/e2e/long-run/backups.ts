// Backups of the busy DRVM. Each must hold all that was acknowledged before it began.
import { expect } from '@jest/globals';
import { drvs } from '../people/lab.js';
import { isAcknowledged } from './faults.js';

/** The acknowledged backups: their ids, and the files of each person. */
export const backups = [];

export async function backUp(people) {
  const files = people.map((person) => [person, person.acknowledgedFiles()]);
  await isAcknowledged('a backup', async () => {
    backups.push({ id: (await drvs('backup create lab')).id, files });
  });
}

/** Restores a backup in place, and looks for its files. */
export async function expectRestored({ id, files }) {
  expect(files.flatMap(([, wanted]) => wanted)).not.toEqual([]);
  await drvs(`backup restore ${id} --yes`);
  for (const [person, wanted] of files) await person.expectFiles(wanted);
}
