// Remote extents, and backups of DRVMs and of the control plane.
import { hash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { addBallast, BALLAST, BALLAST_SUM } from '../../support/ballast.js';
import { describeFiles, putFile } from '../../support/drvm-files.js';
import { numberedLines, type StoredSite } from '../stored-site.js';
import { installShell } from './programs.js';

jest.setTimeout(240_000);

/**
 * Needs the DRVM `imaged` of programs.ts.
 * @returns what defines the last test, which erases the data folder
 */
export function backupTests(site: StoredSite) {
  const { drvs } = site;
  const drvmIds = async () => (await site.stack.list('drvms')).map(({ id }) => id).sort();

  const stored = site.store('backups', async () => {
    const { stack } = site;
    const [files, backups] = [{}, {}];
    await drvs('drvm create large --tenant physics --cpu 2 --memory 600Mi --disk 2Gi --nodes node1,node2');
    const run = async (...line: string[]) =>
      expect(await stack.drvs('run', 'large', ...line)).toMatchObject({ code: 0 });
    await addBallast(run, stack.data, (await site.show('large')).id);
    await rm(join(stack.data, 'filler.wasm'));
    for (const drvm of ['large', 'imaged']) {
      await putFile(stack, drvm, '/home/kept/medición 1.bin', numberedLines(drvm, 300_001));
      await putFile(stack, drvm, '/home/kept/empty', '');
      files[drvm] = await describeFiles(stack, drvm, '/home/kept');
      expect(files[drvm]).toHaveLength(2);
      backups[drvm] = (await drvs(`backup create ${drvm}`)).id;
    }
    const controlPlane = (await drvs('backup create --control-plane')).id;
    return { files, backups, controlPlane, drvms: await drvmIds() };
  });

  const expectBallast = async (drvm: string) =>
    expect(hash('sha256', await site.download(`${drvm}:${BALLAST}`))).toBe(BALLAST_SUM);

  test('its file with remote extents is whole', () => expectBallast('large'));

  test('its backups verify, and are restored: of `mol` in place, of `linux` on an image as a new DRVM', async () => {
    await drvs('backup verify');
    await site.shell('large', 'rm -r /home/kept');
    await drvs(`backup restore ${stored.backups.large} --yes`);
    expect(await describeFiles(site.stack, 'large', '/home/kept')).toEqual(stored.files.large);
    await drvs(`backup restore ${stored.backups.imaged} --as copy`);
    expect(await describeFiles(site.stack, 'copy', '/home/kept')).toEqual(stored.files.imaged);
    await installShell(site, 'copy');
    expect(await site.shell('copy', 'cat /opt/origin')).toBe('imported\n');
  });

  return () =>
    test('its backups bring back the control plane and a DRVM when nothing else is left', async () => {
      const { stack } = site;
      await drvs('down --purge --yes --data data');
      await drvs(
        `up --detach --no-demo --no-portal --port ${new URL(stack.url).port} --data data --restore data-backups --backup ${stored.controlPlane}`,
      );
      expect(await drvmIds()).toEqual(stored.drvms);
      await drvs(`backup restore ${stored.backups.large} --as rescued --cpu 1`);
      expect(await describeFiles(stack, 'rescued', '/home/kept')).toEqual(stored.files.large);
      await expectBallast('rescued');
    });
}
