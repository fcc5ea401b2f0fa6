// A stopped guest with three disks: one that boots, one with data and a blank one.
import { execFileSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { pressKeys, writeCounterDisk } from '../../e2e/vm/counter.js';
import { tarOf } from '../../support/image-archives.js';
import { words } from '../../support/stack.js';
import { numberedLines, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const OVF = `<Envelope><References><File id="a" href="boot.raw"/><File id="b" href="data.raw"/></References>
<DiskSection><Disk fileRef="a"/><Disk fileRef="b"/><Disk capacity="2" capacityAllocationUnits="byte * 2^20"/></DiskSection></Envelope>`;
const DATA = numberedLines('disk', 2 ** 17);

export function severalDiskTests(site: StoredSite) {
  const { drvs } = site;

  async function exported(disk: number): Promise<Buffer> {
    const convert = words(`convert -O raw export-disk${disk}.qcow2 disk.raw`);
    execFileSync(await program('qemu-img'), convert, { cwd: site.local('') });
    return readFile(site.local('disk.raw'));
  }

  site.store('several disks', async () => {
    const boot = await readFile(writeCounterDisk(site.local('boot.raw')));
    await writeFile(
      site.local('three.ova'),
      await tarOf({ 'three.ovf': OVF, 'boot.raw': boot, 'data.raw': DATA }),
    );
    await drvs('image import three three.ova --tenant physics');
    await drvs(
      'drvm create disks --tenant physics --dvos vm --cpu 1 --memory 512Mi --nodes node2 --image three --shutdown-timeout 1s',
    );
    await pressKeys(site.stack, 'disks', '+');
    await drvs('drvm stop disks');
  });

  test('its guest with three disks has the data of each, and boots', async () => {
    // The start comes first: it creates the folder `work`, which an export needs and a recording lacks.
    await drvs('drvm start disks');
    expect(await pressKeys(site.stack, 'disks')).toEqual({ disk: 1, memory: 0 });
    await drvs('guest export disks --output export.qcow2');
    expect((await exported(2)).subarray(0, DATA.length).equals(DATA)).toBe(true);
    expect((await exported(3)).equals(Buffer.alloc(2 * 2 ** 20))).toBe(true);
    await drvs('drvm stop disks --force');
  });
}
