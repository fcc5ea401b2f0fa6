// A cluster on one Ethernet segment: `head` with the API and the gateway, three nodes with a pool, and the operator's
// `desk`, which also plays the campus. The member ana owns the DRVM `lab`, and has an SSH key.
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { fetchCriu } from '../../../libs/dvos/src/linux/host/checkpoint/criu-programs.js';
import { sftpServerFiles } from '../../../libs/dvos/src/supervisor/host/sftp-server.js';
import { writeMockGpus } from '../../support/mock-gpu.js';
import { eventually } from '../../support/stack.js';
import { installDatabases, relabelledBuild } from '../cluster-guide/installation.js';
import { Machines } from '../cluster-guide/machines.js';

export const SLOW_MS = 900_000;
export const NODES = ['node1', 'node2', 'node3'];
export const DESK = '10.0.0.2';
/** OpenSSH's client; `ssh` on these machines only enters another. */
export const SSH = '/usr/bin/ssh -F config';
export const [OLD, NEW] = ['0.90.0', '0.91.0'];

/** Each node has its own contents here. */
export const PACKAGES = '/usr/local/src';

export let machines: Machines;
export const sh = (script: string) => machines.sh(script);
export const json = async (command: string) => JSON.parse(await sh(`drvs ${command} --json`));
export const refusalOf = async (command: string) => (await machines.run(`drvs ${command}`)).stderr;
export const inLab = (script: string, node = '') =>
  sh(`drvs run ${node && `--node ${node}`} lab /bin/sh -c '${script}'`).then((text) => text.trim());
export const deskFile = (name: string) => readFileSync(join(machines.folder, 'desk', name), 'utf8');
/** Most conditions start the CLI, which takes half a second of CPU time. */
export const until = (what: string, condition: () => Promise<unknown>) =>
  eventually(what, condition, SLOW_MS / 2, 1_000);

/** It writes `NAME.out`, and its exit code into `NAME.code`. */
export const background = (name: string, command: string) =>
  sh(
    `rm -f ${name}.code; (set +e; ${command}; echo $? >${name}.code) >${name}.out 2>&1 </dev/null & echo $! >>shells`,
  );

export async function outcomeOf(name: string) {
  const code = await until(`${name} ends`, async () => deskFile(`${name}.code`));
  return { code: Number(code), output: deskFile(`${name}.out`) };
}

export const untilPrinted = (name: string, text: string) =>
  until(
    `${name} prints ${text}`,
    async () => deskFile(`${name}.out`).includes(text) || deskFile(`${name}.code`),
  ).then(() => expect(deskFile(`${name}.out`)).toContain(text));

const SERVICE = `cd /srv/drvs
[ "$2" = keep ] || start-stop-daemon --stop --quiet --oknodo --retry "\${SIGNAL:-TERM}/120" --pidfile /run/$1.pid
rm -f /run/$1.pid
[ "$2" != stop ] || exit 0
export DRVS_SERVER_CONFIG=$PWD/server.conf DRVS_AGENT_CONFIG=$PWD/agent.conf
case $1 in api) main=api/dist/main.js ;; gateway) main=api/dist/gateway.js ;; agent) main='node-agent/dist/main.js run' ;; esac
start-stop-daemon --start --background --make-pidfile --pidfile /run/$1.pid --output $PWD/$1.log --startas "$(command -v node)" -- $PWD/current/apps/$main
case $1 in api) port=3000 ;; gateway) port=3002 ;; *) exit 0 ;; esac
until curl -sf -o /dev/null http://127.0.0.1:$port/readyz; do sleep 0.5; done`;

const SERVER_CONF = `DATABASE_URL=postgresql://drvs:secret@127.0.0.1/drvs
HOST=0.0.0.0
DRVS_TLS=on
DRVS_DATA=/srv/drvs/server
DRVS_BOOTSTRAP_FILE=/srv/drvs/bootstrap.json
DRVS_SSH_PORT=2222
DRVS_GATEWAY=process
DRVS_GATEWAY_PORT=3002
DRVS_GATEWAY_LINK_PORT=3003
DRVS_APPLICATIONS_URL=https://*.apps.example.org:3002
`;

async function install(): Promise<void> {
  const { folder } = machines;
  for (const version of [OLD, NEW]) {
    const build = await relabelledBuild(join(folder, version), version);
    for (const host of ['head', ...NODES]) symlinkSync(build, join(folder, host, version));
  }
  for (const host of ['head', ...NODES]) symlinkSync(OLD, join(folder, host, 'current'));
  for (const name of ['pool', 'cdi']) mkdirSync(join(folder, name), { mode: 0o755 });
  writeMockGpus(join(folder, 'cdi'));
  writeFileSync(join(folder, 'head/server.conf'), SERVER_CONF);
  cpSync(new URL('peer.py', import.meta.url), join(folder, 'desk/peer.py'));
  cpSync(new URL('../interactive/server.py', import.meta.url), join(folder, 'desk/jupyter-lab'));
  await machines.program('service', SERVICE);
  await installDatabases(machines);
  await sh(`ip link set lo up; chmod +x peer.py jupyter-lab
    ssh head sudo -u postgres psql --quiet <<< "CREATE ROLE drvs LOGIN CREATEROLE PASSWORD 'secret'; CREATE ROLE drvs_app NOLOGIN; GRANT drvs_app TO drvs;
      CREATE DATABASE drvs OWNER drvs;"
    ssh head 'service api && service gateway'
    drvs login https://10.0.0.1:3000 --token "$(jq -r .token ../head/bootstrap.json)" \\
      --fingerprint "$(ssh head curl -sf http://127.0.0.1:3000/api/v1/authority | jq -r .fingerprint)"
    drvs authority --pem >authority.crt
    for n in 1 2 3; do
      printf '%s\\n' DRVS_API_URL=https://10.0.0.1:3000 DRVS_HOST=10.0.0.1$n DRVS_DATA=${folder}/node$n/agent DRVS_POOL=${folder}/pool \\
        DRVS_CDI=${folder}/cdi DRVS_ENROL_TOKEN=$(drvs node enroll-token --json | jq -r .token) >../node$n/agent.conf
      [ $n != 1 ] || node ../node1/current/apps/node-agent/dist/main.js init-pool ../pool
      mkdir ../node$n/packages
      ssh node$n 'mount --bind /srv/drvs/packages ${PACKAGES} && service agent'
    done`);
  await until(
    'the nodes are ready',
    async () => (await json('node list')).filter(({ probation }) => probation === 'passed').length === 3,
  );
}

async function addAna(): Promise<void> {
  const { password } = await json('user create ana --tenant fisica --role member --email ana@example.org');
  const api =
    'curl -sSf --cacert authority.crt -H content-type:application/json https://10.0.0.1:3000/api/v1';
  await sh(`/usr/bin/ssh-keygen -q -t ed25519 -N '' -f key
    csrf=$(${api}/auth/login -c cookies -d '${JSON.stringify({ name: 'ana', password })}' | jq -r .csrfToken)
    ${api}/tokens -b cookies -H x-csrf-token:$csrf -d '{"name":"ana","role":"member"}' | jq -r .token >ana.token
    DRVS_TOKEN=$(cat ana.token) drvs ssh-key add key.pub
    printf '%s\\n' 'HostName 10.0.0.1' 'Port 2222' 'IdentityFile key' 'UserKnownHostsFile known' 'StrictHostKeyChecking accept-new' 'LogLevel ERROR' 'BatchMode yes' >config`);
}

export function setUpSite(): void {
  beforeAll(async () => {
    // The machines cannot download anything.
    for (const name of [
      'runc',
      'cc',
      'ip',
      'bridge',
      'tc',
      'nft',
      'slirp4netns',
      'arping',
      'conntrack',
    ] as const)
      await program(name);
    await Promise.all([fetchCriu(), sftpServerFiles()]);
    machines = await Machines.start();
    await install();
    await sh(`drvs node failures --mode off; drvs tenant create fisica
      for node in ${NODES.join(' ')}; do drvs node inventory $node set cpu.ratio=12; done`);
    await addAna();
    await sh(`drvs drvm create lab --tenant fisica --owner ana --dvos linux --cpu 6 --memory 3Gi --disk 4Gi --nodes node1,node2
      drvs cp peer.py lab:/home/; drvs run lab /bin/mkdir -p .local/bin; drvs cp jupyter-lab lab:/home/.local/bin/`);
  }, SLOW_MS);

  afterAll(async () => {
    if (machines === undefined) return;
    // No namespace takes the agents' control groups along.
    const stop = (node) =>
      `ssh ${node} 'service agent stop; cd /srv/drvs; DRVS_AGENT_CONFIG=$PWD/agent.conf node current/apps/node-agent/dist/main.js stop-containers'`;
    await Promise.all(NODES.map((node) => machines.run(stop(node))));
    // The desk has no process namespace that would end its servers.
    await machines.run('for pid in $(cat shells); do [ ! /proc/$pid/cwd -ef . ] || pkill -P $pid; done');
    await machines.stop();
  }, SLOW_MS);
}
