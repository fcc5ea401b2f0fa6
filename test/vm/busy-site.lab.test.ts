import { expect, test } from '@jest/globals';
import { expectUnnoticedMaintenance, LICENCE_PORT } from '../e2e/busy-site/maintenance.js';
import { setUpBusySite } from '../e2e/busy-site/site.js';
import { tokens } from '../e2e/interactive/site.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { soon, startSite } from './site/site.js';

/** Under emulation, backups without a break take two thirds of the nodes' CPU time. */
const BACKUP_INTERVAL_MS = 420_000;
const FAULT_FILE = '/etc/drvs/fault';
/** The network and the mounts are set up after the boot, so the agent must not start by itself. */
const SET_COMMANDS = `cd /etc/drvs
printf '#!/bin/sh\nsystemctl disable drvs-agent; systemctl reboot' >reboot
printf '#!/bin/sh\n! cat ${FAULT_FILE} 2>/dev/null' >health
chmod 755 reboot health
printf 'DRVS_REBOOT=/etc/drvs/reboot\nDRVS_HEALTH_COMMAND=/etc/drvs/health\n' >>agent.conf`;

let site: Awaited<ReturnType<typeof startSite>>;

const machineOf = (name) => site.nodes.find((node) => node.name === name);

const machines = {
  untilDown: (name) =>
    eventually(`${name} shuts down`, async () => machineOf(name).restarts > 0, 20 * 60_000),
  async boot(name, fault) {
    await machineOf(name).untilUp();
    if (fault) await machineOf(name).sh(`echo ${fault} >${FAULT_FILE}`);
    await machineOf(name).sh(`${site.mounts}; systemctl enable --now drvs-agent`);
  },
  repair: (name) => machineOf(name).sh(`rm ${FAULT_FILE}`),
  backupIntervalMs: BACKUP_INTERVAL_MS,
};

/** The part of a local stack's interface that the busy site uses. */
async function start() {
  await using starting = new AsyncDisposableStack();
  site = await startSite(starting, { variables: { DRVS_SSH_PORT: '0' }, beforeJoin: SET_COMMANDS });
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

/** @returns the output and errors of a person's script */
async function sh(user, node, script) {
  const command = ['sh', '-c', `exec 2>&1; ${script}; true`];
  const running = site.drvsAs(tokens[user], 'run', 'lab', '--node', node, '--', ...command);
  running.child.stdin.end();
  return (await running).stdout;
}

/** The members change each other's files whatever their umask, and neither a colleague nor a removed member reads them. */
async function expectProjectFolder() {
  const notes = '/home/projects/optics/notes';
  await site.drvs('project', 'set', 'lab', 'optics', '--members', 'ana,beto');
  await soon('ana writes to the folder', async () => {
    expect(await sh('ana', 'node1', `umask 077; echo one >${notes}`)).toBe('');
    return true;
  });
  expect(await sh('beto', 'node2', `echo two >>${notes}; cat ${notes}`)).toBe('one\ntwo\n');
  expect(await sh('eva', 'node1', `cat ${notes}`)).toContain('Permission denied');
  await site.drvs('project', 'set', 'lab', 'optics', '--members', 'beto');
  expect(await sh('ana', 'node1', `cat ${notes}`)).toContain('Permission denied');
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
      'is rebooted by one command: each job starts once, no request fails and no session ends',
      async () => {
        await site.server.sh(
          `systemd-run systemd-socket-activate --listen=0.0.0.0:${LICENCE_PORT} --accept --inetd cat`,
        );
        await expectUnnoticedMaintenance({ ...machines, licenceServer: site.server.address });
      },
      40 * 60_000,
    );
    test("keeps a project's folder to its members", expectProjectFolder, 15 * 60_000);
  });
});
