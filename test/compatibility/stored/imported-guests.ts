// An imported disk image, and a suspended guest of it that has emulated hardware and no agent.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { pressKeys, writeCounterDisk } from '../../e2e/vm/counter.js';
import { breaksOf, shapeOf } from '../json-shape.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

export function importedGuestTests(site: ReleaseStack) {
  const { drvs } = site;
  const press = (keys = '') => pressKeys(site.stack, 'imported', keys);
  let image: object;
  let exported: object;

  beforeAll(async () => {
    await drvs(`image import counter ${writeCounterDisk(site.local('counter.raw'))} --tenant physics`);
    await drvs(
      'drvm create imported --tenant physics --dvos vm --cpu 1 --memory 512Mi --nodes node1 --image counter --disk-bus sata --network-card e1000 --shutdown-timeout 1s',
    );
    await press('++');
    exported = await drvs(`guest export imported --output ${site.local('released.qcow2')}`);
    await drvs('drvm suspend imported');
    image = await site.rest('GET', 'images/counter');
  });

  test('its imported guest resumes with its hardware, memory and disk', async () => {
    expect(await site.show('imported')).toMatchObject({
      suspended: true,
      diskBus: 'sata',
      networkCard: 'e1000',
    });
    await drvs('drvm resume imported');
    expect(await press('+')).toEqual({ disk: 3, memory: 3 });
  });

  test('`guest export --json` has every field that it had', async () => {
    const current = await drvs(`guest export imported --output ${site.local('current.qcow2')}`);
    expect(breaksOf(shapeOf(exported), shapeOf(current))).toEqual([]);
  });

  test('its imported image is unchanged, and boots after a reset of the guest', async () => {
    expect(await site.rest('GET', 'images/counter')).toMatchObject(image);
    await drvs('guest reset imported --yes');
    expect(await press()).toEqual({ disk: 0, memory: 0 });
    await drvs('drvm stop imported --force');
  });
}
