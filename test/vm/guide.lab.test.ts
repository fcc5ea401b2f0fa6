// The commands of the installation guide, as written, on bare Debian 13 guests.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { ROOT } from '../support/stack.js';
import { isAsWritten, parseTaskPage } from '../support/task-page.js';
import { ALLOW_FOR_EMULATION, startBareSite } from './playbook/bare-site.js';

jest.setTimeout(30 * 60_000);

const ADDRESSES = {
  '10.0.0.0': '10.0.2.0',
  '10.0.0.1': '10.0.2.19',
  '10.0.0.11': '10.0.2.21',
  '10.0.0.12': '10.0.2.22',
};

const asRoot = (machine, script) =>
  machine.sh(
    `cd /home/admin; HOME=/root DEBIAN_FRONTEND=noninteractive bash -ec "$(cat <<'SCRIPT'\n${script}\nSCRIPT\n)"`,
  );

describeWith(
  'qemu',
  'nspawn',
  'ssh',
  'dpkg-dev',
  'conda',
)('The installation guide', () => {
  describeAsRoot('by hand', () => {
    test('leads from bare machines to a job on two nodes', async () => {
      await using resources = new AsyncDisposableStack();
      const { desk, head, files, nodes } = await startBareSite(resources);
      const guide = readFileSync(join(ROOT, 'docs/operating/cluster.md'), 'utf8');
      const [server, pool, eachNode, check, job, ...others] = parseTaskPage(
        guide
          .replace('10.0.0.1:/srv', `${files.address}:/srv`)
          .replaceAll(/10\.0\.0\.\d+/g, (address) => ADDRESSES[address]),
      ).flatMap(({ blocks }) => blocks);
      expect(others).toEqual([]);
      for (const { address } of [head, ...nodes])
        await desk(
          `scp -i key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null packages/*.deb admin@${address}:`,
        );

      await Promise.all([asRoot(head, server.script), asRoot(files, pool.script)]);
      await Promise.all(
        nodes.map(async (node) => {
          const { token } = JSON.parse(await asRoot(head, 'drvs node enroll-token --json'));
          await asRoot(node, `token=${token}\n${eachNode.script}`);
        }),
      );
      await asRoot(head, `${ALLOW_FOR_EMULATION}\n${check.script}`);
      const printed = await asRoot(head, job.script);
      if (!isAsWritten(`…\n${job.output.text}`, printed)) expect(printed).toBe(job.output.text);
    });
  });
});
