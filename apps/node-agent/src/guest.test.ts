import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import { detectCgroups } from '@drvs/dvos/host';
import { afterAll, afterEach, expect, test } from '@jest/globals';
import { findContainers } from './supervisor/find-containers.js';
import { AgentWorld, SMALL } from './testing/agent-process.js';
import { until } from './testing/api-peer.js';
import { SharedWorld } from './testing/shared-world.js';

/** Programs in a real container, reached as the API reaches them: through the agent. */

const PROGRAMS = new URL('../../../libs/dvos/dist/guest/', import.meta.url);

const { tree } = await detectCgroups(`test-${process.pid}`);
const hasCpuCgroup = tree.versionOf('cpu') !== null;
if (!tree.isEmpty) await tree.group().remove();

const shared = new SharedWorld();
let world: AgentWorld;
afterEach(() => shared.release(world));
afterAll(() => shared.close());

async function put(path: string, bytes: Uint8Array): Promise<void> {
  await world.api.container(
    'fisica',
    'file.write',
    { path, parents: true, truncate: true, mode: 0o755 },
    { body: bytes },
  );
}

async function outputOf(pid: number): Promise<{ text: string; exitCode: number | undefined }> {
  const pieces: Buffer[] = [];
  const { result } = await world.api.container(
    'fisica',
    'process.output',
    { pid, follow: true },
    { timeoutMs: 60_000, onChunk: (_params, body) => void pieces.push(Buffer.from(body)) },
  );
  return { text: Buffer.concat(pieces).toString('utf8'), exitCode: result.exit?.exitCode };
}

test('a program is instrumented by the agent, runs in the container, and its output comes back', async () => {
  world = await shared.get();
  await world.start('fisica');
  await put('/bin/hello.wasm', readFileSync(new URL('hello.wasm', PROGRAMS)));
  const { result } = await world.api.container(
    'fisica',
    'process.start',
    { program: '/bin/hello.wasm' },
    { timeoutMs: 60_000 },
  );
  expect(result.node).toBe('node1');
  const { text, exitCode } = await outputOf(result.pid);
  expect(text).toMatch(/hello/i);
  expect(exitCode).toBe(0);
  await until('its exit is reported', () =>
    world.api.events.some((event) => event.kind === 'process.exited' && event.pid === result.pid),
  );
});

test('the end of a program is reported although its container ends while no agent is there', async () => {
  world = await AgentWorld.connected();
  const { osPid } = await world.start('fisica');
  const sleep = { program: '/bin/sleep', args: ['9999'] };
  const { result } = await world.api.container('fisica', 'process.start', sleep, { timeoutMs: 60_000 });
  await world.kill('SIGKILL');
  const reported = world.api.events.length;
  process.kill(osPid, 'SIGTERM');
  await until('the container has exited', () => findContainers(world.folder('fisica')).length === 0);
  world.spawn();
  await world.api.connected();
  const ends = () => world.api.events.slice(reported).filter(({ kind }) => kind === 'process.exited');
  await until('the end is reported', () => ends().length > 0);
  expect(ends()).toMatchObject([{ pid: result.pid }]);
});

test('what is no program is refused with the reason, and the container runs on', async () => {
  world = await shared.get();
  const before = await world.start('fisica');
  await put('/bin/text', Buffer.from('only a text\n'));
  const error = await world.api.container('fisica', 'process.start', { program: '/bin/text' }).then(
    () => null,
    (thrown: unknown) => DrvsError.from(thrown),
  );
  expect(error?.code).toBe('NotWebAssembly');
  expect((await world.state('fisica')).osPid).toBe(before.osPid);
});

test('files come back byte for byte, also after kill -9 of agent and container', async () => {
  world = await AgentWorld.connected();
  const before = await world.start('fisica');
  const bytes = Buffer.from(Array.from({ length: 900_000 }, (_, at) => (at * 7) % 251));
  await put('/data/file', bytes);
  // Writes reach the host without a sync. One flush takes all that are buffered, and no call is served during it.
  await put('/data/last', Buffer.from('the last write'));
  const grep = ['-rqF', 'the last write', join(world.folder('fisica'), 'data')];
  await until('it is flushed', () => spawnSync('grep', grep).status === 0);
  await world.api.container('fisica', 'file.stat', { path: '/data/last' });
  await world.kill('SIGKILL');
  process.kill(before.osPid as number, 'SIGKILL');
  world.spawn();
  await world.api.connected();
  await until('it runs again', async () => (await world.state('fisica')).state === 'running');
  const { body } = await world.api.container('fisica', 'file.read', { path: '/data/file' });
  expect(Buffer.from(body).equals(bytes)).toBe(true);
});

(hasCpuCgroup ? test : test.skip)(
  'a program that takes all the CPU it can get stays within the DRVM’s share, and the heartbeat shows it',
  async () => {
    world = await shared.get();
    const { isolation } = await world.start('fisica', { limits: { ...SMALL, cpuMilli: 250 } });
    expect(isolation).toContain('cpu: cgroup');
    await put('/bin/burn.wasm', readFileSync(new URL('burn.wasm', PROGRAMS)));
    const { result } = await world.api.container(
      'fisica',
      'process.start',
      { program: '/bin/burn.wasm', args: ['100000'] },
      { timeoutMs: 60_000 },
    );
    const from = {
      at: performance.now(),
      heartbeats: world.api.heartbeats.length,
      cpuMs: (await world.state('fisica')).cpuMs,
    };
    // On a busy machine it does not get all that it may have, and this takes longer.
    const spentMs = async () => (await world.state('fisica')).cpuMs - from.cpuMs;
    await until('it has computed', async () => (await spentMs()) > 600);
    expect((await spentMs()) / (performance.now() - from.at)).toBeLessThan(0.3);
    await until('a heartbeat shows that', () =>
      world.api.heartbeats
        .slice(from.heartbeats)
        .some(
          ({ used, containers }) =>
            used.cpuMilli > 30 && used.cpuMilli < 300 && containers[0]?.processes === 1,
        ),
    );
    await world.api.container('fisica', 'process.kill', { pid: result.pid, signal: 'SIGKILL' });
    const { result: exit } = await world.api.container('fisica', 'process.wait', { pid: result.pid });
    expect(exit.exitCode).toBe(137);
  },
);

test('with two vCPUs programs compute on threads of their own, inside the walls of the container', async () => {
  world = await AgentWorld.connected({ DRVS_OFFER_CPU: '2' });
  const { osPid } = await world.start('fisica', { limits: { ...SMALL, cpuMilli: 2000 } });
  await put('/bin/burn.wasm', readFileSync(new URL('burn.wasm', PROGRAMS)));
  const burn = { program: '/bin/burn.wasm', args: ['100000'] };
  for (let count = 0; count < 2; count++)
    await world.api.container('fisica', 'process.start', burn, { timeoutMs: 60_000 });
  /** Field 14 of proc_pid_stat(5), in hundredths of a second; a thread starts in far less than 20 of them. */
  const hasComputed = (task: string) => {
    const fields = readFileSync(`/proc/${osPid}/task/${task}/stat`, 'utf8').split(' ');
    return fields[1] === '(vcpu)' && Number(fields[13]) > 20;
  };
  await until(
    'two threads compute',
    () => readdirSync(`/proc/${osPid}/task`).filter(hasComputed).length === 2,
  );
});

test('a caller that gives up ends its wait in the container, not the process', async () => {
  world = await shared.get();
  await world.start('fisica');
  await put('/bin/burn.wasm', readFileSync(new URL('burn.wasm', PROGRAMS)));
  const { result } = await world.api.container(
    'fisica',
    'process.start',
    { program: '/bin/burn.wasm', args: ['100000'] },
    { timeoutMs: 60_000 },
  );
  const abort = new AbortController();
  const waiting = world.api
    .container('fisica', 'process.wait', { pid: result.pid }, { signal: abort.signal })
    .then(
      () => null,
      (thrown: unknown) => DrvsError.from(thrown),
    );
  setTimeout(() => abort.abort(), 100);
  expect((await waiting)?.code).toBe('Cancelled');
  const { result: rows } = await world.api.container('fisica', 'process.list', {});
  expect(rows.map(({ pid, exitCode }) => ({ pid, exitCode }))).toEqual([{ pid: result.pid, exitCode: null }]);
});
