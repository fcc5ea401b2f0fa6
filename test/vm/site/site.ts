// An NFS server and two nodes, as QEMU guests on a network of their own. The API runs on this machine, because emulation is slow.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ApiProcess } from '../../support/api-process.js';
import { startPostgres } from '../../support/postgres.js';
import { eventually, ROOT } from '../../support/stack.js';
import { API_IN_GUEST, networkToApi } from '../guest.mjs';
import { buildDisk } from './disk.js';
import { Machine } from './machine.js';

const NODES = ['node1', 'node2'];
/** Of each guest. Emulated CPUs that share a real one spend their time waiting for each other. */
const CPUS = availableParallelism() >= 6 ? 2 : 1;
export const soon = (what, condition) => eventually(what, condition, 600_000);
export const exportPool = (
  squash,
) => `echo '/export/pool 10.0.2.0/24(rw,sync,no_subtree_check,fsid=1,${squash})
  /export/scratch 10.0.2.0/24(rw,sync,no_subtree_check,fsid=3)
  /export/software 10.0.2.0/24(ro,no_subtree_check,fsid=2)' >/etc/exports; exportfs -r`;

/**
 * @param resources gets all that is started
 * @param options `beforeJoin` is a script for each node, once it has the agent's package
 */
export async function startSite(
  resources: AsyncDisposableStack,
  { system, variables, beforeJoin = '' } = {},
) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-site-'));
  resources.defer(() => rmSync(folder, { recursive: true }));
  await buildDisk(join(folder, 'disk.img'), system);
  const postgres = resources.adopt(await startPostgres(), (server) => server.stop());
  const api = await ApiProcess.on(await postgres.createDatabase(), folder, { DRVS_TLS: 'on', ...variables });
  resources.defer(() => api.kill());
  await api.start();
  const { token } = await api.bootstrap();
  const drvsAs = (bearer, ...args) =>
    promisify(execFile)(process.execPath, [join(ROOT, 'apps/cli/dist/main.js'), ...args.map(String)], {
      env: { DRVS_URL: api.url, DRVS_TOKEN: bearer },
    });
  const drvs = (...args) => drvsAs(token, ...args);
  async function rest(method, path, body?, bearer = token) {
    const headers = {
      authorization: `Bearer ${bearer}`,
      ...(body && { 'content-type': 'application/json' }),
    };
    const response = await fetch(`${api.url}/api/v1/${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return response.json();
  }
  // Under emulation, a busy agent is silent for long enough to count as failed.
  await rest('PUT', 'failures/settings', { mode: 'off' });

  const [server, ...nodes] = await boot(resources, folder, new URL(api.url).port, { system, cpus: CPUS });
  resources.defer(() => keepLogs(nodes));
  await server.sh(`mkdir /export/pool; mkdir -m 1777 /export/scratch; nfsconf --set nfsd grace-time 20; nfsconf --set lockd grace-time 20
    nfsconf --set mountd manage-gids n
    ${exportPool('no_root_squash')}; systemctl start nfs-server`);
  // A mount gets the lowest free device number, so machines that boot alike would agree by chance.
  await nodes[1].sh('for n in $(seq 16); do mount --mkdir -t tmpfs spare /mnt/spare/$n; done');
  const mounts = `mount --mkdir ${server.address}:/export/pool /mnt/pool
    mount --mkdir ${server.address}:/export/scratch /scratch
    mount --mkdir ${server.address}:/export/software /srv/software`;
  await Promise.all(
    nodes.map((node) => node.sh(`${mounts}; dpkg -i /packages/drvs-agent_*.deb\n${beforeJoin}`)),
  );
  await nodes[0].sh('drvs-agent init-pool /mnt/pool');
  for (const node of nodes) {
    const [line] = /drvs-agent join .*/.exec((await drvs('node', 'enroll-token')).stderr);
    await node.sh(`${line.replace(new URL(api.url).host, API_IN_GUEST)} --pool /mnt/pool`);
    const { probation } = await soon(`${node.name} is checked`, async () => {
      const view = await rest('GET', `nodes/${node.name}`);
      if (view.state === 'up' && view.probation !== 'pending') return view;
      throw new Error(`it is ${view.state}, last seen at ${view.lastSeenAt}; its check is ${view.probation}`);
    });
    // Emulation can fail the burn-in check's limit on the clock.
    if (probation === 'failed') await drvs('node', 'accept', node.name);
    await drvs('node', 'inventory', node.name, 'set', `cpu.ratio=${2 / CPUS}`);
  }
  const spawn = (args) => {
    const running = drvs(...args);
    running.catch(() => {});
    return running.child;
  };
  return { folder, mounts, spawn, url: api.url, token, drvs, drvsAs, rest, server, nodes };
}

/** The guests' disks are discarded, and with them the cause of a failure. */
export async function keepLogs(nodes) {
  const folder = join(ROOT, 'test/artifacts/site');
  mkdirSync(folder, { recursive: true });
  const script = 'journalctl -n 10000; find /var/lib/drvs-agent -name container.log -exec cat {} +';
  for (const node of nodes)
    writeFileSync(join(folder, `${node.name}.log`), await node.sh(script).catch(String));
}

/** The server is also the switch, with a cable to each node and one to the API. */
async function boot(resources, folder, apiPort, hardware) {
  const cable = (node, listens) =>
    `stream,server=${listens},addr.type=unix,addr.path=${folder}/${node}.cable`;
  const start = (name, number, ...networks) =>
    resources.use(new Machine(folder, name, number, networks, hardware));
  // QEMU 7.2 blocks in a write to a socket that it has accepted, so a node that reboots would stop a switch that listens.
  const nodes = NODES.map((node, nth) => start(node, 21 + nth, cable(node, 'on')));
  await soon('the nodes listen', () => NODES.every((node) => existsSync(`${folder}/${node}.cable`)));
  const server = start('files', 20, networkToApi(apiPort), ...NODES.map((node) => cable(node, 'off')));
  const machines = [server, ...nodes];
  await Promise.all(machines.map((machine) => machine.untilUp()));
  return machines;
}
