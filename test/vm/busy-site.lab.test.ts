import { test } from '@jest/globals';
import { expectUnnoticedMaintenance } from '../e2e/busy-site/maintenance.js';
import { expectProjectFolder } from '../e2e/busy-site/project-folder.js';
import { setUpBusySite } from '../e2e/busy-site/site.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { startSite } from './site/site.js';

/** Under emulation, backups without a break take two thirds of the nodes' CPU time. */
const BACKUP_INTERVAL_MS = 150_000;

let site: Awaited<ReturnType<typeof startSite>>;

/** The part of a local stack's interface that the busy site uses. */
async function start() {
  await using starting = new AsyncDisposableStack();
  site = await startSite(starting, { variables: { DRVS_SSH_PORT: '0' } });
  await site.drvs('tenant', 'create', 'fisica');
  await site.drvs('folder', 'add', '/srv/software', '--tenant', 'fisica');
  const resources = starting.move();
  return {
    url: site.url,
    data: `${site.folder}/data`,
    json: async (...args) => JSON.parse((await site.drvs(...args, '--json')).stdout),
    rest: async (...args) => ({ status: 200, body: await site.rest(...args) }),
    stop: () => resources.disposeAsync(),
  };
}

describeAsRoot('A full, busy site', () => {
  describeWith(
    'qemu',
    'conda',
    'ssh',
    'busybox',
    'squashfs',
  )('on two QEMU nodes with an NFS pool', () => {
    setUpBusySite({ start, mpi: 'PATH=/srv/software/openmpi/bin:$PATH', pollSeconds: 10 });
    test(
      'reboots each node during backups: each job starts once, and no session ends',
      () => expectUnnoticedMaintenance(site.reboot, BACKUP_INTERVAL_MS),
      40 * 60_000,
    );
    test("keeps a project's folder to its members", expectProjectFolder, 10 * 60_000);
  });
});
