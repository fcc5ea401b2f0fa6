/** `drvs-agent join` as a process, against the API. A script stands in for systemctl, and the test starts the agent. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { AgentWorld } from '../../apps/node-agent/src/testing/agent-process.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

const ROOT = join(import.meta.dirname, '../..');
const SYSTEMCTL = `#!/bin/sh
cd "$(dirname "$0")"
case $1 in
  show) cat load-state ;;
  enable) echo "$1" >> calls ;;
  start | restart) if [ -e broken ]; then echo 'Job failed' >&2; exit 1; fi; echo "$1" >> calls ;;
esac
`;
const WITHIN_MS = 120_000;
const folder = mkdtempSync(join(tmpdir(), 'drvs-join-'));
const path = join(folder, 'agent.conf');
const stranger = createServer((_, response) => response.writeHead(200).end('<html>'));
let started: StartedCluster;
let world: AgentWorld;
let token: string;
let initial: string;

beforeAll(async () => {
  started = await startCluster();
  world = await AgentWorld.create();
  token = await started.cluster.enrolToken();
  await once(stranger.listen(0, '127.0.0.1'), 'listening');
  const template = readFileSync(join(ROOT, 'deploy/debian/agent.conf'), 'utf8');
  initial = template.replace('DRVS_DATA=/var/lib/drvs-agent', `DRVS_DATA=${world.data}`);
  writeFileSync(path, initial, { mode: 0o600 });
  writeFileSync(join(folder, 'systemctl'), SYSTEMCTL, { mode: 0o755 });
  writeFileSync(join(folder, 'load-state'), 'loaded');
});

afterAll(async () => {
  stranger.close();
  await world?.[Symbol.asyncDispose]();
  await started?.stop();
  rmSync(folder, { recursive: true });
});

const calls = (): string[] =>
  existsSync(join(folder, 'calls')) ? readFileSync(join(folder, 'calls'), 'utf8').trim().split('\n') : [];
const credential = (): string =>
  JSON.parse(readFileSync(join(world.data, 'credential.json'), 'utf8')).credential;

/** @returns the exit code, then the output */
function runJoin(...args: string[]): Promise<string> {
  rmSync(join(folder, 'calls'), { force: true });
  const env = { PATH: `${folder}:${process.env.PATH}`, DRVS_AGENT_CONFIG: path };
  const words = [join(ROOT, 'apps/node-agent/dist/main.js'), 'join', ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, words, { env }, (error, out, err) =>
      resolve(`${error?.code ?? 0} ${out}${err}`),
    );
  });
}

const joinWith = (given: string, ...flags: string[]) =>
  runJoin(started.api.url, given, '--node-name=node1', '--host=127.0.0.1', '--offer-cpu=0.5', ...flags);

/** With nothing but the configuration file. */
function startAgent(): void {
  const names = ['API_URL', 'NODE_NAME', 'DATA', 'ENROL_TOKEN', 'OFFER_CPU'];
  world.spawn({ ...Object.fromEntries(names.map((name) => [`DRVS_${name}`, ''])), DRVS_AGENT_CONFIG: path });
}

test(
  'a join that fails writes nothing, starts nothing and adds no node',
  async () => {
    const strangerUrl = `http://127.0.0.1:${(stranger.address() as AddressInfo).port}`;
    expect(await runJoin(token)).toMatch(/^1 error: join takes the URL of the cluster and a token\nhint: /);
    expect(await runJoin(strangerUrl, token)).toMatch(/^1 error: .* does not respond as a DRVS server/);
    expect(await joinWith('drvs-enrol-wrong')).toMatch(/^1 error: .*token is not known/);
    expect(await joinWith(token, '--host=0.0.0.0')).toMatch(/^1 error: 0.0.0.0 is not an address of this/);
    expect(await joinWith(token, '--offer-cpu=9999')).toMatch(/^1 error: DRVS_OFFER_CPU offers/);
    writeFileSync(join(folder, 'load-state'), 'masked');
    expect(await joinWith(token)).toMatch(/^1 error: systemd cannot start .*\nhint: .*unmask/);
    writeFileSync(join(folder, 'load-state'), 'loaded');

    expect([readFileSync(path, 'utf8'), readdirSync(world.data), calls()]).toEqual([initial, [], []]);
    expect(await started.database.unrestricted.node.count()).toBe(0);
  },
  WITHIN_MS,
);

test(
  'when the unit does not start, the same line finishes the join',
  async () => {
    writeFileSync(join(folder, 'broken'), '');
    expect(await joinWith(token)).toMatch(/^1 error: the node is enrolled, but .*Job failed\nhint: .*again/);
    rmSync(join(folder, 'broken'));
    const joined = joinWith(token);
    await until('the unit is started', () => calls().includes('start'));
    startAgent();
    expect(await joined).toMatch(/^0 node1 is already a node of http/);

    const text = readFileSync(path, 'utf8');
    expect(text.split('\n').filter((line) => /^\w/.test(line))).toEqual([
      `DRVS_API_URL=${started.api.url}`,
      'DRVS_NODE_NAME=node1',
      'DRVS_HOST=127.0.0.1',
      `DRVS_DATA=${world.data}`,
      'DRVS_OFFER_CPU=0.5',
    ]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(
      await started.database.unrestricted.inventory.findFirst({ where: { class: 'cpuMilli' } }),
    ).toMatchObject({
      total: 500,
    });
  },
  WITHIN_MS,
);

test(
  'a repeat spends no token, and restarts the agent only for a changed setting',
  async () => {
    const before = credential();
    token = await started.cluster.enrolToken();
    expect(await runJoin(started.api.url, token)).toMatch(/^0 node1 is already a node/);
    expect(calls()).toEqual(['enable', 'start']);
    expect(await joinWith(token, '--log-level=warn')).toMatch(/^0 /);
    expect(calls()).toEqual(['enable', 'restart']);
    expect(await joinWith(token, '--node-name=node2')).toMatch(
      /^1 error: this machine is the node node1, not/,
    );
    expect(credential()).toBe(before);
  },
  WITHIN_MS,
);

test(
  'a node that the cluster has forgotten enrols again, but not under another address',
  async () => {
    const before = credential();
    await world.kill('SIGKILL');
    await started.cluster.empty('node');
    const elsewhere = started.api.url.replace('127.0.0.1', 'localhost');
    expect(await runJoin(elsewhere, token)).toMatch(/^1 error: this machine is the node node1 of http/);
    expect(credential()).toBe(before);

    const joined = joinWith(token);
    await until('the unit is restarted', () => calls().includes('restart'));
    startAgent();
    expect(await joined).toMatch(/^0 node1 has joined http/);
    expect(await joined).toMatch(
      /\nmol: offered\n.*\nlinux: not offered: .*Start its agent with DRVS_POOL\./s,
    );
    expect(credential()).not.toBe(before);
  },
  WITHIN_MS,
);
