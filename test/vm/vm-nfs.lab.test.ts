// A guest with its disk on NFS. Its nodes are emulated themselves, so it is only a boot sector. The cases share it, in this order.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { pressKeys, writeCounterDisk } from '../e2e/vm/counter.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { words } from '../support/stack.js';
import { GUEST_SYSTEM } from './site/disk.js';
import { soon, startSite } from './site/site.js';

jest.setTimeout(30 * 60_000);

const resources = new AsyncDisposableStack();
let site: Awaited<ReturnType<typeof startSite>>;
const drvs = (line) => site.drvs(...words(line));
const press = (keys) => pressKeys(site, 'lab', keys);

describeWith('qemu')('A guest on NFS', () => {
  describeAsRoot('with two nodes', () => {
    beforeAll(async () => {
      const folder = resources.adopt(mkdtempSync(`${tmpdir()}/drvs-guest-`), (path) =>
        rmSync(path, { recursive: true }),
      );
      site = await startSite(resources, { system: GUEST_SYSTEM });
      await drvs('tenant create physics');
      await drvs(`image import counter ${writeCounterDisk(`${folder}/disk`)} --tenant physics`);
      await drvs(
        'drvm create lab --tenant physics --dvos vm --image counter --nodes node1 --cpu 1.5 --memory 512Mi --shutdown-timeout 1s',
      );
    });
    afterAll(() => resources.disposeAsync());

    test('keeps its memory and its disk through a drain', async () => {
      expect(await press('+')).toEqual({ disk: 1, memory: 1 });
      await drvs('node drain node1');
      expect(await press('+')).toEqual({ disk: 2, memory: 2 });
    });

    test("continues after the server has expired its node's locks", async () => {
      await site.server.sh('for client in /proc/fs/nfsd/clients/*; do echo expire >$client/ctl; done');
      expect(await press('+')).toEqual({ disk: 3, memory: 3 });
      expect(await site.nodes[1].sh('dmesg')).toMatch(/lost \d+ locks/);
    });

    test('takes a snapshot while it is stopped', async () => {
      await drvs('drvm stop lab --force');
      await drvs('drvm snapshot lab --name three');
      expect((await site.rest('GET', 'drvms/lab/snapshots')).items).toEqual([{ name: 'three' }]);
    });

    test('boots elsewhere after the loss of its node, whose lock NFS 3 keeps', async () => {
      const remount = `umount /mnt/pool; mount -o vers=3,lookupcache=positive ${site.server.address}:/export/pool /mnt/pool`;
      await Promise.all(site.nodes.map((node) => node.sh(remount)));
      await drvs('node uncordon node1');
      await soon('it starts', () => drvs('drvm start lab'));
      expect(await press('+')).toEqual({ disk: 4, memory: 1 });
      await site.nodes[1][Symbol.asyncDispose]();
      await soon('it is down', async () => (await site.rest('GET', 'nodes/node2')).state === 'down');
      await drvs('node fence node2 --confirmed --yes');
      await soon('it is evacuated', () => drvs('plan evacuate node2 --apply'));
      await soon(
        'it runs',
        async () => (await site.rest('GET', 'drvms/lab/guests')).items[0].node === 'node1',
      );
      expect(await press()).toEqual({ disk: 4, memory: 0 });
    });
  });
});
