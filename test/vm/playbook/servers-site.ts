// Containers for several servers and a node. Folders of this machine stand in for the file server of the pool and the backups.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/stack.js';
import { keepLogs } from '../site/site.js';
import { Container } from './container.js';
import { hosts, playbookOutput, startDesk } from './desk.js';

export const VIRTUAL_ADDRESS = '10.0.2.100';
export const PATRONICTL = 'patronictl -c /etc/patroni/config.yml';

export type ServersSite = Awaited<ReturnType<typeof startServersSite>>;

export async function startServersSite(resources: AsyncDisposableStack) {
  const site = await startDesk(resources);
  const shared = (name: string) => {
    mkdirSync(join(site.folder, name));
    return { [`/mnt/${name}`]: join(site.folder, name) };
  };
  const start = (name: string, number: number, options) =>
    resources.use(new Container(site.folder, name, `10.0.2.${number}`, site.enter, options));
  const binds = shared('nas');
  const servers = [1, 2, 3].map((nth) => start(`head${nth}`, 10 + nth, { binds }));
  const node = start('node1', 21, { binds: shared('pool'), isNode: true });
  await Promise.all([...servers, node].map((machine) => machine.untilUp()));
  // In an orderly shutdown, the node would wait for its programs.
  resources.defer(() => node.crash());
  resources.defer(() => keepLogs([...servers, node]));

  function play(expectedCode: number, options = '', { members = servers, ...variables } = {}) {
    const children = { drvs_server: hosts(...members), drvs_nodes: hosts(node) };
    const address = members.length > 1 ? { drvs_virtual_address: VIRTUAL_ADDRESS } : {};
    // CRIU does not work in the node's container, so `drvs doctor` would fail the last play.
    const run = site.startPlaybook(children, { ...address, ...variables }, `--skip-tags verify ${options}`);
    return playbookOutput(run, expectedCode);
  }

  /** Signs the command line in as the first administrator. */
  async function signIn(address = VIRTUAL_ADDRESS) {
    const read = (server: Container) => server.sh('cat /var/lib/drvs-server/bootstrap.json');
    const { password } = JSON.parse(await Promise.any(servers.map(read)));
    const ask = (server: Container) => server.sh('curl -sf localhost:3000/api/v1/authority');
    const { fingerprint } = JSON.parse(await Promise.any(servers.map(ask)));
    await site.desk(`echo '${password}' | drvs login https://${address}:3000 --fingerprint ${fingerprint} --user admin --password-stdin
      drvs authority --pem >authority.crt`);
    return password as string;
  }

  /** The servers on which a script succeeds. */
  async function serversWhere(script: string) {
    const results = await Promise.allSettled(servers.map((server) => server.sh(script)));
    return servers.filter((_, nth) => results[nth].status === 'fulfilled');
  }
  const holders = () => serversWhere(`ip -brief address | grep -F ${VIRTUAL_ADDRESS}/`);
  const primaries = () =>
    serversWhere(`cd /; runuser -u postgres -- psql -p 5440 -Atc 'SELECT pg_is_in_recovery()' | grep -x f`);

  async function untilAllServe() {
    await eventually(
      'all servers are ready, with one primary and two synchronous replicas',
      async () => {
        const members = JSON.parse(await servers[0].sh(`${PATRONICTL} list --format json`));
        const roles = members.map(({ Role, State }) => `${Role} ${State}`).sort();
        const ready = await serversWhere('curl -sf -m 2 localhost:3000/readyz');
        if (`${roles}` !== 'Leader running,Quorum Standby streaming,Quorum Standby streaming')
          throw new Error(`${roles}`);
        return ready.length === servers.length && (await holders()).length === 1;
      },
      120_000,
      2_000,
    );
  }

  /** A login that refuses any host key but the first that it has seen. */
  const ssh = (command: string, address = VIRTUAL_ADDRESS) =>
    `ssh -F none -i key -p 2222 -o LogLevel=error -o BatchMode=yes -o ConnectTimeout=2 -o ServerAliveInterval=1 -o ServerAliveCountMax=5 \
      -o UserKnownHostsFile=known_hosts -o HostKeyAlias=drvs -o StrictHostKeyChecking=accept-new lab@${address} '${command}'`;
  const json = async (command: string) => JSON.parse(await site.desk(`drvs ${command} --json`));
  const createLab = () =>
    site.desk(`drvs tenant create physics
      until drvs node list --json | grep -q '"probation": "passed"'; do sleep 2; done
      drvs drvm create lab --tenant physics --nodes 1 --cpu 1 --memory 1Gi; drvs ssh-key add key.pub`);

  return { ...site, servers, node, play, signIn, holders, primaries, untilAllServe, ssh, json, createLab };
}
