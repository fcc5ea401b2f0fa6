// An imported disk image, and a guest of it that has emulated hardware and no agent. It is stopped, or in the lab suspended.
import { expect, jest, test } from '@jest/globals';
import { pressKeys, writeCounterDisk } from '../../e2e/vm/counter.js';
import { isLab } from '../../support/lab.js';
import { breaksOf, shapeOf } from '../json-shape.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

export function importedGuestTests(site: StoredSite) {
  const { drvs } = site;
  const press = (keys = '') => pressKeys(site.stack, 'imported', keys);

  const stored = site.store('imported guests', async () => {
    await drvs(`image import counter ${writeCounterDisk(site.local('counter.raw'))} --tenant physics`);
    await drvs(
      'drvm create imported --tenant physics --dvos vm --cpu 1 --memory 512Mi --nodes node1 --image counter --disk-bus sata --network-card e1000 --shutdown-timeout 1s',
    );
    await press('++');
    const shapes = await shapesOfCommands('released.qcow2');
    await drvs(`drvm ${isLab ? 'suspend' : 'stop'} imported`);
    return { shapes, image: await site.rest('GET', 'images/counter') };
  });

  async function shapesOfCommands(output: string) {
    return shapeOf({
      list: await drvs('guest list imported'),
      export: await drvs(`guest export imported --output ${site.local(output)}`),
    });
  }

  test(`its imported guest ${isLab ? 'resumes with its memory,' : 'starts with its'} hardware and disk`, async () => {
    expect(await site.show('imported')).toMatchObject({
      suspended: isLab,
      diskBus: 'sata',
      networkCard: 'e1000',
    });
    await drvs(`drvm ${isLab ? 'resume' : 'start'} imported`);
    expect(await press('+')).toEqual({ disk: 3, memory: isLab ? 3 : 1 });
  });

  test('`guest list` and `guest export` have every --json field that they had', async () => {
    expect(breaksOf(stored.shapes, await shapesOfCommands('current.qcow2'))).toEqual([]);
  });

  test('its imported image is unchanged, and boots after a reset of the guest', async () => {
    expect(await site.rest('GET', 'images/counter')).toMatchObject(stored.image);
    await drvs('guest reset imported --yes');
    expect(await press()).toEqual({ disk: 0, memory: 0 });
    await drvs('drvm stop imported --force');
  });
}
