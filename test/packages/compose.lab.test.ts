// The commands of docs/operating/compose.md under Debian's Docker, on two hosts. Each test continues from the one before.
import { appendFileSync, chmodSync, copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { DockerHost } from './compose/docker-host.js';
import { CACHE, micromambaImage, nodeImage, postgresImage, redisImage } from './compose/systems.js';

const NAME = 'drvs.example.org';
const URL = `https://${NAME}:3000`;
const [SERVER, NODE] = ['10.99.0.1', '10.99.0.2'];
const NODE_COMPOSE = 'docker compose -f docker-compose.node.yml';
const LINUX_COMPOSE = `${NODE_COMPOSE} -f docker-compose.linux.yml`;
const REMOVE_ALL = `docker compose --profile node down --volumes; ${NODE_COMPOSE} down --volumes`;
const BUILD_WITHIN_MS = 30 * 60_000;
jest.setTimeout(300_000);

let pool: string;
let server: DockerHost;
let node: DockerHost;
let bootstrap: { user: string; password: string; token: string };

function addSettings(host: DockerHost, settings: Record<string, string>) {
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  appendFileSync(host.path('/srv/drvs/.env'), lines.join(''));
}

const drvs = (line: string) =>
  server.sh(`docker compose exec -e DRVS_TOKEN="$1" api drvs ${line}`, bootstrap.token);
const json = async (line: string) => JSON.parse(await drvs(`--json ${line}`));
const joining = async (address: string) => ({
  DRVS_ENROL_TOKEN: (await json('node enroll-token')).token,
  DRVS_HOST: address,
  DRVS_OFFER_CPU: '1.5',
  DRVS_OFFER_MEMORY_MIB: '2048',
  DRVS_OFFER_DISK_GIB: '4',
});

/** From the other host, which trusts only the cluster's authority. */
const curl = (...args: string[]) =>
  node.sh('curl --silent --show-error --fail --location --cacert /tmp/ca.pem "$@"', ...args);

async function signIn() {
  const body = JSON.stringify({ name: bootstrap.user, password: bootstrap.password });
  await curl('--cookie-jar', '/tmp/cookies', '--json', body, `${URL}/api/v1/auth/login`);
  expect(await curl('--cookie', '/tmp/cookies', `${URL}/api/v1/auth/me`)).toContain('"admin"');
}

/** In place of a registry. */
async function copyImage(name: string) {
  await server.sh('docker save --output /tmp/image.tar "$1"', name);
  copyFileSync(server.path('/tmp/image.tar'), node.path('/tmp/image.tar'));
  await node.sh('docker load --input /tmp/image.tar');
}

async function nodesThatOffer(kind: string): Promise<string[]> {
  const names = (await json('node list')).map(({ name }) => name);
  const nodes = await Promise.all(names.map((name) => json(`node show ${name}`)));
  return nodes
    .filter(({ traits }) => traits.includes(`dvos:${kind}`))
    .map(({ name }) => name)
    .sort();
}

const untilChecked = (count: number) =>
  eventually(`${count} nodes pass their check`, async () => {
    const nodes = await json('node list');
    return nodes.filter(({ probation }) => probation === 'passed').length === count;
  });

const readNote = () => eventually('the DRVM runs', () => drvs('run lab --dir / /bin/cat /note'));

describeAsRoot('Docker Compose', () => {
  describeWith(
    'mmdebstrap',
    'micromamba',
    'machines',
  )('with base images from mmdebstrap', () => {
    beforeAll(async () => {
      pool = mkdtempSync(join(tmpdir(), 'drvs-compose-pool-'));
      chmodSync(pool, 0o755);
      server = await DockerHost.start(pool, join(CACHE, 'docker'));
      node = await DockerHost.start(pool);
      await server.wire(SERVER, node, NODE);
      for (const host of [server, node]) {
        await host.copyCheckout();
        writeFileSync(host.path('/etc/hosts'), `127.0.0.1 localhost\n${SERVER} ${NAME}\n`);
      }
      await server.sh(
        `printf 'POSTGRES_PASSWORD=%s\\nDRVS_TLS_NAMES=${NAME}\\n' "$(openssl rand -hex 24)" > .env`,
      );
      addSettings(server, {
        DRVS_NODE_IMAGE: await server.importImage(await nodeImage()),
        DRVS_POSTGRES_IMAGE: await server.importImage(await postgresImage()),
        DRVS_REDIS_IMAGE: await server.importImage(await redisImage()),
        DRVS_MICROMAMBA_IMAGE: await server.importImage(await micromambaImage()),
      });
      // An interrupted run leaves its volumes beside the build cache.
      await server.sh(REMOVE_ALL);
      await server.online(() => server.sh(`docker compose build; DRVS_POOL=/mnt ${LINUX_COMPOSE} build`));
    }, BUILD_WITHIN_MS);

    afterAll(async () => {
      try {
        await server?.sh(`${REMOVE_ALL}; docker image prune --force`);
      } finally {
        await Promise.all([server?.stop(), node?.stop()]);
        rmSync(pool, { recursive: true });
      }
    });

    test('`up` serves the portal over TLS, and the first administrator signs in', async () => {
      await server.sh('docker compose up -d --build --wait || ! docker compose logs --tail 20 >&2');
      bootstrap = JSON.parse(await server.sh('docker compose exec api cat /data/bootstrap.json'));
      writeFileSync(node.path('/tmp/ca.pem'), await drvs('authority --pem'));

      const page = await curl(`${URL}/login`);
      expect(page).toContain('<title>Sign in to DRVS');
      const script = /src="(\/_next\/static\/[^"]+\.js)"/.exec(page)[1];
      expect(await curl('--output', '/dev/null', '--write-out', '%{content_type}', URL + script)).toContain(
        'javascript',
      );
      await signIn();
    });

    test('the gateway accepts SSH connections on its published port', async () => {
      const greeting = () => node.sh(`bash -c 'head -n 1 < /dev/tcp/${NAME}/2222'`);
      expect(await eventually('the gateway listens', greeting)).toMatch(/^SSH-2\.0-/);
    });

    test('a node joins on the same host, and one on another host', async () => {
      addSettings(server, await joining(SERVER));
      await server.sh('docker compose --profile node up -d --build');

      await copyImage('drvs');
      addSettings(node, {
        DRVS_API_URL: URL,
        DRVS_NODE_NAME: 'node2',
        DRVS_PORTS: '31000-31099',
        ...(await joining(NODE)),
      });
      await node.sh(`${NODE_COMPOSE} up -d`);

      await untilChecked(2);
      expect(await nodesThatOffer('mol')).toEqual(['node1', 'node2']);
      expect(await nodesThatOffer('linux')).toEqual([]);
      expect(await nodesThatOffer('vm')).toEqual([]);
    });

    test('a program runs, and moves to the other host', async () => {
      await drvs('tenant create physics');
      await drvs('drvm create lab --tenant physics --nodes 2 --cpu 1 --memory 512Mi');
      await drvs(`run lab --dir / /bin/sh -c 'echo kept > /note'`);
      const { pid } = await json('run --detach --node node1 lab --dir / /bin/sleep 1000');
      await drvs(`migrate lab ${pid} --to node2`);

      expect((await json('ps lab')).map((process) => process.node)).toEqual(['node2']);
      expect(await node.sh('ss -Hltn')).toMatch(/10\.99\.0\.2:310\d\d/);
    });

    test('plain HTTP is refused from the address with which Docker relays clients', async () => {
      expect(await server.sh('curl --silent http://127.0.0.1:3000/readyz')).toContain('only over HTTPS');
    });

    test('accounts, nodes, files and programs outlast `down` and `up`', async () => {
      const pids = async () => (await json('ps lab')).map(({ pid }) => pid);
      const before = await pids();
      await node.sh(`${NODE_COMPOSE} down`);
      await server.sh('docker compose --profile node down');
      expect(await server.sh('docker ps --all --quiet')).toBe('');
      await server.sh('docker compose --profile node up -d --wait');
      await node.sh(`${NODE_COMPOSE} up -d`);

      await signIn();
      expect(await readNote()).toBe('kept\n');
      expect(await pids()).toEqual(before);
    });

    test('a backup restores the control plane after its database and secret are lost', async () => {
      await drvs('backup create --all');
      await server.sh(`docker compose --profile node down
        docker volume rm drvs_postgres drvs_redis drvs_api`);
      const printed = await server.sh('docker compose run --rm api node apps/api/dist/restore.js /backups');
      await server.sh('docker compose --profile node up -d --wait');
      const [, token] = /"token":"([^"]+)"/.exec(printed);
      await server.sh(
        'docker compose exec -e DRVS_TOKEN="$1" api drvs recovery confirm --keep-credentials --yes',
        token,
      );

      await signIn();
      expect(await readNote()).toBe('kept\n');
    });

    test('with docker-compose.linux.yml, a Slurm job runs and a native program moves between the hosts', async () => {
      await copyImage('drvs-linux');
      addSettings(node, { DRVS_POOL: '/mnt' });
      await node.sh(`${LINUX_COMPOSE} run --rm agent node apps/node-agent/dist/main.js init-pool /pool`);
      await node.sh(`${LINUX_COMPOSE} up -d`);
      const { DRVS_ENROL_TOKEN } = await joining(SERVER);
      const third = `DRVS_ENROL_TOKEN="$1" DRVS_NODE_NAME=node3 DRVS_PORTS=32000-32099 DRVS_POOL=/mnt`;
      // A host has one agent.
      await server.sh(`docker compose stop node1; ${third} ${LINUX_COMPOSE} up -d`, DRVS_ENROL_TOKEN);
      await eventually('two nodes offer linux', async () => (await nodesThatOffer('linux')).length === 2);
      await untilChecked(3);
      expect(await nodesThatOffer('vm')).toEqual([]);

      await drvs('tenant allow physics linux');
      await drvs(
        'drvm create native --tenant physics --dvos linux --accounts shared --nodes 2 --cpu 1 --memory 1Gi',
      );
      writeFileSync(server.path('/tmp/job.sh'), '#!/bin/sh\n#SBATCH --mem=64M -o result\necho $((6 * 7))\n');
      await drvs('job submit native - --wait < /tmp/job.sh');
      expect(await drvs('run native cat result')).toBe('42\n');

      const { pid } = await json('run --detach --node node3 native sleep 1000');
      await drvs(`migrate native ${pid} --to node2`);
      expect((await json('ps native')).map((process) => process.node)).toEqual(['node2']);
    });

    test("a linux DRVM's files outlast `down` and `up` of its node", async () => {
      await node.sh(`${LINUX_COMPOSE} down; ${LINUX_COMPOSE} up -d`);
      const read = () => drvs('run --node node2 native cat result');
      expect(await eventually('the slice runs again', read)).toBe('42\n');
    });
  });
});
