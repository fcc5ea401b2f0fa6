// Two backups of a `linux` DRVM, of which the second reuses files of the first. They contain the job queue.
import { expect, jest, test } from '@jest/globals';
import { describeFiles, putFile } from '../../support/drvm-files.js';
import { numberedLines, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const FOLDER = '/home/series';

/** @param drvm with one shared account and some unfinished jobs, which an earlier group creates */
export function incrementalBackupTests(site: StoredSite, drvm: string) {
  const { drvs } = site;
  const put = (name: string, label: string) =>
    putFile(site.stack, drvm, `${FOLDER}/${name}`, numberedLines(label, 100_001));
  const backUp = async () => ({
    files: await describeFiles(site.stack, drvm, FOLDER),
    id: (await drvs(`backup create ${drvm}`)).id,
  });

  async function expectRestored({ id, files }, name: string) {
    await drvs(`backup verify ${id}`);
    await drvs(`backup restore ${id} --as ${name}`);
    expect(await describeFiles(site.stack, name, FOLDER)).toEqual(files);
  }

  const stored = site.store('incremental backups', async () => {
    for (const name of ['same', 'changed', 'removed']) await put(name, name);
    await site.shell(drvm, `cd ${FOLDER}; ln same hard; ln -s same soft; truncate -s 3M sparse`);
    const first = await backUp();
    await put('changed', 'anew');
    await put('added', 'added');
    await site.shell(drvm, `rm ${FOLDER}/removed`);
    return { first, second: await backUp() };
  });

  test('its incremental backup is restored whole after the one before it was deleted', async () => {
    await expectRestored(stored.first, 'first');
    await drvs(`backup delete ${stored.first.id} --yes`);
    await expectRestored(stored.second, 'next');
    expect(await site.stack.list('drvms/next/jobs')).not.toEqual([]);
  });

  test('a new backup that follows its incremental backup is whole', async () => {
    await put('changed', 'today');
    await expectRestored(await backUp(), 'today');
  });
}
