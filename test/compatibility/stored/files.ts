// Files, links, snapshots and replicas.
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { numberedLines, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** Under cgroup v1, 0.1.0 cannot start a slice with more CPU than its node has. */
const DRVMS = {
  plain: '--cpu 0.3 --memory 300Mi --disk 1Gi --nodes node1',
  stopped: '--cpu 0.3 --memory 300Mi --disk 1Gi --nodes node2',
  replicated: '--cpu 0.9 --memory 900Mi --disk 3Gi --nodes 3 --replicas 2',
};

export function fileTests(site: StoredSite) {
  const { drvs } = site;
  const monday = numberedLines('monday', 300_000);
  const today = Buffer.concat([monday, Buffer.from('more\n')]);

  site.store('files', async () => {
    await writeFile(site.local('monday'), monday);
    for (const [name, size] of Object.entries(DRVMS)) {
      await drvs(`drvm create ${name} --tenant physics ${size}`);
      await drvs(`cp monday ${name}:/home/data`);
      await drvs(`drvm snapshot ${name} --name monday`);
      await site.shell(
        name,
        'cd /home; echo more >> data; mkdir año; echo text > año/a; ln año/a hard; ln -s año/a soft',
      );
    }
    await drvs('drvm stop stopped');
    await drvs(
      'drvm create jobs --tenant physics --dvos batch --cpu 0.3 --memory 300Mi --disk 1Gi --nodes node3',
    );
    await drvs('cp monday jobs:/data');
    await site.untilReplicated('replicated');
  });

  test('its stopped DRVM is still stopped, and starts', async () => {
    expect((await drvs('drvm show stopped')).state).toBe('stopped');
    await drvs('drvm start stopped');
  });

  test('its batch DRVM has its objects', () => site.expectFile('jobs:/data', monday));

  test("its replica takes over when the primary's files are gone", async () => {
    const { id, nodes } = await site.untilReplicated('replicated');
    await drvs('drvm stop replicated');
    await rm(join(site.stack.data, 'nodes', nodes.find(({ isHome }) => isHome).node, 'drvms', id, 'data'), {
      recursive: true,
    });
    await drvs('drvm start replicated');
    await site.untilReplicated('replicated');
    await site.expectFile('replicated:/home/data', today);
  });

  test.each(Object.keys(DRVMS))('the %s DRVM has its files, links and snapshot', async (name) => {
    await site.expectFile(`${name}:/home/data`, today);
    expect(await site.shell(name, 'cd /home; echo too >> hard; cat soft')).toBe('text\ntoo\n');
    await drvs(`drvm restore ${name} monday --yes`);
    await site.expectFile(`${name}:/home/data`, monday);
  });
}
