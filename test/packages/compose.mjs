// Runs the services of the Compose files as plain processes, from the files that the image holds and with the commands
// and environment that `docker-compose config` gives them. Two network namespaces stand for two machines.
// Not part of the suite. As root, after `npm run build -- --all`, with docker-compose, PostgreSQL and Redis:
//
//   node test/packages/compose.mjs
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stage } from '../../scripts/package/runtime.mjs';

const CHECKOUT = join(import.meta.dirname, '../..');
const MACHINES = { first: '10.99.0.1', second: '10.99.0.2' };
const OFFER = { DRVS_OFFER_CPU: '1', DRVS_OFFER_MEMORY_MIB: '1024', DRVS_OFFER_DISK_GIB: '4' };
const PATH = `${dirname(process.execPath)}:${process.env.PATH}`;
const folder = mkdtempSync(join(tmpdir(), 'drvs-compose-'));
const image = join(folder, 'image');
const running = [];

const run = (command, args, options) => execFileSync(command, args, { encoding: 'utf8', ...options });
const namespaceOf = (machine) => `drvs-compose-${process.pid}-${machine}`;
/** `ip netns exec` would hide the control groups. */
const on = (machine, command) => [`--net=/run/netns/${namespaceOf(machine)}`, ...command];

function servicesOf(file, variables) {
  const args = [
    '--env-file=/dev/null',
    '-f',
    join(CHECKOUT, file),
    '--profile=node',
    'config',
    '--format=json',
  ];
  return JSON.parse(run('docker-compose', args, { env: { PATH, ...variables } })).services;
}

/** Volumes become folders, and the names of services the loopback address. */
function start(machine, name, { command, environment, stop_signal: signal = 'SIGTERM' }) {
  const local = (value) =>
    value
      .replace(/^\/(data|backups)/, join(folder, name, '$1'))
      .replace(/(?<=\/\/|@)(postgres|redis|api|portal)(?=:\d)/, '127.0.0.1');
  const env = Object.fromEntries(
    Object.entries(environment ?? {}).map(([key, value]) => [key, local(value)]),
  );
  const child = spawn('nsenter', on(machine, command), {
    cwd: image,
    env: { PATH, NODE_ENV: 'production', ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  running.unshift({ child, signal, ended: once(child, 'exit') });
}

async function until(what, isSo) {
  for (let tries = 0; !isSo(); tries++) {
    assert(tries < 120, `not seen in time: ${what}`);
    await sleep(500);
  }
  console.log(what);
}

const succeeds = (machine, command) =>
  spawnSync('nsenter', on(machine, command), { env: { PATH } }).status === 0;

function connectMachines() {
  const [first, second] = Object.keys(MACHINES).map(namespaceOf);
  for (const namespace of [first, second]) run('ip', ['netns', 'add', namespace]);
  run('ip', ['-n', first, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', second]);
  for (const [machine, address] of Object.entries(MACHINES)) {
    run('ip', ['-n', namespaceOf(machine), 'address', 'add', `${address}/24`, 'dev', 'eth0']);
    for (const link of ['lo', 'eth0']) run('ip', ['-n', namespaceOf(machine), 'link', 'set', link, 'up']);
  }
}

async function startDatabases({ postgres, redis }) {
  const bin = globSync('/usr/lib/postgresql/*/bin').sort().at(-1);
  const asPostgres = ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups'];
  const { POSTGRES_USER: user, POSTGRES_DB: database, POSTGRES_PASSWORD: password } = postgres.environment;
  const data = join(folder, 'postgres');
  run('install', ['-d', '-o', 'postgres', data]);
  writeFileSync(join(folder, 'password'), password);
  const options = ['-U', user, '-E', 'UTF8', '--no-sync', '--auth-host=scram-sha-256', '--auth-local=trust'];
  run('env', [...asPostgres, `${bin}/initdb`, ...options, `--pwfile=${folder}/password`, data], { cwd: '/' });
  const command = [...asPostgres, `${bin}/postgres`, '-D', data, '-k', data, '--log_min_messages=panic'];
  start('first', 'postgres', { command, stop_signal: 'SIGINT' });
  start('first', 'redis', { command: [...redis.command, '--dir', folder] });
  await until('PostgreSQL runs', () =>
    succeeds('first', [`${bin}/createdb`, '-h', data, '-U', user, database]),
  );
}

async function check() {
  chmodSync(folder, 0o755);
  mkdirSync(image);
  await stage('all', image);
  connectMachines();
  const variables = { POSTGRES_PASSWORD: 'secret', DRVS_TLS: 'on', DRVS_HOST: MACHINES.first, ...OFFER };
  const services = servicesOf('docker-compose.yml', variables);
  await startDatabases(services);
  for (const name of ['api', 'portal']) start('first', name, services[name]);
  await until('the API is healthy', () => succeeds('first', services.api.healthcheck.test.slice(1)));
  await until('the portal responds', () => succeeds('first', ['curl', '-fL', 'http://127.0.0.1:3000/']));

  const { token } = JSON.parse(readFileSync(join(folder, 'api/data/bootstrap.json'), 'utf8'));
  const env = { PATH, HOME: folder, DRVS_URL: 'http://127.0.0.1:3000', DRVS_TOKEN: token };
  const drvs = (line) =>
    JSON.parse(
      run('nsenter', on('first', [`${image}/apps/cli/dist/main.js`, '--json', ...line.split(' ')]), { env }),
    );
  const joining = () => ({ DRVS_ENROL_TOKEN: drvs('node enroll-token').token });
  start('first', 'node1', servicesOf('docker-compose.yml', { ...variables, ...joining() }).node1);
  const { agent } = servicesOf('docker-compose.node.yml', {
    DRVS_API_URL: `https://${MACHINES.first}:3000`,
    DRVS_NODE_NAME: 'node2',
    DRVS_HOST: MACHINES.second,
    DRVS_PORTS: '31000-31099',
    ...OFFER,
    ...joining(),
  });
  start('second', 'node2', agent);
  await until(
    'both nodes have passed their check',
    () => drvs('node list').filter(({ probation }) => probation === 'passed').length === 2,
  );

  drvs('tenant create physics');
  drvs('drvm create lab --tenant physics --nodes 2 --cpu 1 --memory 512Mi');
  drvs('run --detach --node node1 lab --dir / /bin/sleep 1000');
  drvs('migrate lab 1 --to node2');
  assert.deepEqual(
    drvs('ps lab').map(({ node }) => node),
    ['node2'],
  );
  assert.match(run('nsenter', on('second', ['ss', '-Hltn'])), /10\.99\.0\.2:310\d\d/);
  console.log('a program moved to the second machine, which listens on its own address and ports');
}

try {
  await check();
} finally {
  for (const { child, signal, ended } of running) {
    child.kill(signal);
    await ended;
  }
  for (const machine of Object.keys(MACHINES)) spawnSync('ip', ['netns', 'delete', namespaceOf(machine)]);
  rmSync(folder, { recursive: true, force: true });
}
