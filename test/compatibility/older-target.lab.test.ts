// A node of 0.4.0 does not update the identity library's table, so a task that relies on it must not go there.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { ReleaseStack } from './release-stack.js';

jest.setTimeout(300_000);

const WAIT = 'echo ready; until [ -e /home/stop ]; do sleep 0.1; done';

describeAsRoot('A cluster in which only node3 still runs 0.4.0', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
  )('with tasks that started after the upgrade', () => {
    const site = new ReleaseStack('0.4.0');
    const move = (pid, node) => site.drvs(`migrate lab ${pid} --to ${node}`);
    const start = (script) => site.start('lab', script, { node: 'node1' });

    beforeAll(async () => {
      await site.drvs('tenant allow physics linux');
      await site.upgradeApi();
      for (const node of ['node1', 'node2']) {
        await site.end(node);
        await eventually(
          `${node} is upgraded`,
          async () => (await site.rest('GET', `nodes/${node}`)).agentVersion !== '0.4.0',
          120_000,
        );
      }
      await site.drvs(
        'drvm create lab --dvos linux --accounts shared --tenant physics --cpu 3 --memory 1500Mi --disk 3Gi --nodes 3',
      );
    });

    test('moves only those to node3 that new device numbers cannot harm', async () => {
      const plain = await start(WAIT);
      const writer = await start(
        `exec 3<>/tmp/database; device=$(stat -c %d /tmp); ${WAIT}; [ $device = $(stat -c %d /tmp) ]`,
      );
      await move(plain, 'node3');
      await move(plain, 'node2');
      await expect(move(writer, 'node3')).rejects.toThrow(/database open.*a node that has been upgraded/);
      await move(writer, 'node2');
      await expect(move(writer, 'node3')).rejects.toThrow(/has moved before.*a node that has been upgraded/);
      for (const pid of [plain, writer]) expect(await site.finish('lab', pid)).toBe('ready\n');
    });
  });
});
