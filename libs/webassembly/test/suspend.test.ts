import { createHash, randomBytes, randomUUID } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DVOS_MEMORY_MIB } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { labDescribe, labTest } from '../../../test/support/lab.js';
import { walker } from './programs.js';

const MIB = 1_048_576;
const DATA = randomBytes(2 * MIB);
const TWICE = createHash('sha256').update(DATA).update(DATA).digest('hex');
const WAIT = 'until [ -e /go ]; do sleep 0.05; done';
const compiler = await cCompiler();

let drvm: Drvm;
const primary = () => drvm.containers[drvm.spec.peers?.[0]?.index ?? 0]!.status().home!.index;
const call: Drvm['call'] = (method, params, options) =>
  drvm.call(method, params, { at: primary(), ...options });
const suspend = () => call('system.suspend', { timeoutMs: 60_000 });
const sizeOf = (path: string) =>
  call('file.stat', { path }).then(
    ({ size }) => size,
    () => -1,
  );
const imageOn = (index: number): string => {
  const folder = join(drvm.folder, String(index));
  const homes = readdirSync(folder).filter((name) => name.startsWith('home-'));
  return [...homes.map((name) => join(folder, name, 'image')), join(folder, 'image')].find(existsSync) ?? '';
};

async function restart(): Promise<void> {
  await drvm.powerOff();
  await drvm.powerOn();
  await drvm.untilReady();
}

/** Lets a script that waits continue. */
async function finish(pid: number) {
  await call('file.write', { path: '/go' });
  const output = await drvm.outputOf(pid, primary());
  await call('file.remove', { path: '/go' });
  return output;
}

async function startScript(script: string, more: object = {}): Promise<number> {
  const started = await call('process.start', {
    program: '/bin/sh',
    args: ['-c', `exec 2>&1; ${script}`],
    env: { PATH: '/bin' },
    directories: [{ path: '/', as: '/' }],
    ...more,
  });
  return started.pid;
}

/** A script that has run `before`, and runs `after` at `finish`. */
async function startWaiting(before = ':', after = 'echo done'): Promise<number> {
  const pid = await startScript(`${before}; touch /began.$$; ${WAIT}; ${after}`);
  await drvm.until(async () => (await sizeOf(`/began.${pid}`)) === 0);
  return pid;
}

const lastEvent = (kind: string) => drvm.events.findLast((event) => event.kind === kind)?.text;

describe('a suspended DRVM', () => {
  beforeAll(async () => {
    drvm = await Drvm.start();
    await drvm.upload('/data', DATA);
  }, 60_000);
  afterEach(() => {
    drvm.freeBytes = null;
  });
  afterAll(async () => drvm?.stop());

  test('continues a pipeline over three nodes exactly, with its pipes and connections full', async () => {
    await startScript(`on node3 nc -l 7000 < /dev/null | (${WAIT}; cat) | sha256sum > /sum; touch /summed`);
    const pid = await startScript(`
      until on node2 nc localhost 7000 < /data; do sleep 0.05; done 2> /dev/null &
      (cat /data; ${WAIT}; cat /data) | on node2 cat - | on node3 tee /copy | sha256sum; wait
      until [ -e /summed ]; do sleep 0.05; done; cat /sum`);
    await drvm.until(async () => (await sizeOf('/copy')) > 1.2 * MIB);
    const rows = async () =>
      (await call('process.list', {}))
        .filter(({ command }) => /^(tee|cat -)/.test(command))
        .map(({ pid, node }) => [pid, node]);
    const before = await rows();
    for (let round = 0; round < 2; round++) {
      expect((await suspend()).processes).toBeGreaterThan(5);
      await expect(call('process.list', {})).rejects.toThrow('fisica is suspended');
      await restart();
    }
    expect(await rows()).toEqual(before);
    const once = createHash('sha256').update(DATA).digest('hex');
    expect((await finish(pid)).stdout).toBe(`${TWICE}  -\n${once}  -\n`);
    await drvm.until(() => imageOn(0) === '');
  }, 90_000);

  labTest(
    'loses no process of a shell that forks all the time',
    async () => {
      const count = 'n=0; until [ -e /go ]; do n=$(expr $n + 1); echo $n; done > /counted';
      const pid = await startScript(`on node2 sh -c '${count}'; seq $(wc -l < /counted) | cmp - /counted`);
      for (let round = 0; round < 3; round++) {
        const size = Math.max(0, await sizeOf('/counted'));
        await drvm.until(async () => (await sizeOf('/counted')) > size);
        await suspend();
        await restart();
      }
      expect(await finish(pid)).toMatchObject({ stdout: '', exit: { exitCode: 0 } });
    },
    90_000,
  );

  (compiler === null ? test.skip : test)(
    'delivers each message that was in flight once, and keeps locks and groups',
    async () => {
      const source = join(import.meta.dirname, 'dvos/in-flight.c');
      await drvm.upload('/bin/in-flight', await moduleOfC(compiler!, ['-O1', source]));
      const pid = await startScript('in-flight > /said; cat /said');
      await drvm.until(async () => (await sizeOf('/said')) > 0);
      for (let round = 0; round < 3; round++) {
        await suspend();
        await restart();
      }
      expect((await finish(pid)).stdout).toBe('ready\n10 20 0 0 0 0');
    },
    90_000,
  );

  test("keeps a console's session", async () => {
    const { console } = await call('console.open', { command: [], user: 'ana', node: 'node2' });
    const type = (keys: string) => call('console.input', { console }, { body: Buffer.from(keys) });
    await type('code=7; > /tmp/typed\r');
    await drvm.until(async () => (await sizeOf('/tmp/typed')) === 0);
    await suspend();
    await restart();
    const attached = call('console.attach', { console }, { onChunk: () => undefined });
    await type('exit $code\r');
    expect((await attached).exit).toMatchObject({ exitCode: 7 });
  }, 60_000);

  test("runs on when a process has a host's file open", async () => {
    const path = join(drvm.folder, 'shared');
    mkdirSync(path);
    writeFileSync(join(path, 'text'), 'of the host\n');
    await drvm.give(1, [{ key: 'folder:shared', name: 'shared', path, isFolder: true }]);
    const text = '/dev/host/node2/shared/text';
    const pid = await startWaiting(`until [ -e ${text} ]; do sleep 0.05; done; exec 3< ${text}`, 'cat <&3');
    await expect(suspend()).rejects.toThrow(/process \d+ .* has a device or folder of a host open/);
    expect((await finish(pid)).stdout).toBe('of the host\n');
    await drvm.give(1, []);
  }, 60_000);

  test('runs on when the disk is too full for the image', async () => {
    const pid = await startWaiting();
    drvm.freeBytes = 64 * MIB + 100_000;
    await expect(suspend()).rejects.toMatchObject({
      code: 'InsufficientResources',
      message: expect.stringMatching(/^fisica cannot be suspended: the disk .* is too full/),
    });
    expect(imageOn(0)).toBe('');
    expect((await finish(pid)).stdout).toBe('done\n');
  }, 60_000);

  test.each<[string, (path: string) => void]>([
    ['manifest.json', (path) => truncateSync(path, 20)],
    ['state', flipByte],
    ['memory', flipByte],
    ['memory', (path) => truncateSync(path, 5_000)],
    ['program', (path) => rmSync(path)],
  ])(
    'starts with its files and without its programs when %s of its image is damaged',
    async (name, damage) => {
      const pid = await startWaiting('sleep 0');
      await suspend();
      await drvm.powerOff();
      const paths = readdirSync(imageOn(0)).flatMap((each) =>
        each.startsWith(name) ? join(imageOn(0), each) : [],
      );
      for (const path of paths) if (readFileSync(path).length > 0) damage(path);
      await drvm.powerOn();
      await drvm.untilReady();
      expect(await call('process.wait', { pid })).toMatchObject({
        exitCode: 137,
        reason: expect.stringContaining('could not be resumed: the image is damaged'),
      });
      expect(lastEvent('system.resume-failed')).toMatch(
        /^fisica starts without its programs: the image is damaged/,
      );
      expect(await drvm.read('/data')).toEqual(DATA.subarray(0, MIB));
      expect(drvm.containers.map((container) => container.status().processes)).toEqual([0, 0, 0]);
    },
    60_000,
  );

  test('keeps its image while no node has room', async () => {
    await drvm.upload('/bin/large', walker({ mib: 32, lines: 2, rounds: 10, sleepMs: 50 }));
    const { pid } = await call('process.start', { program: '/bin/large', node: 'node2' });
    await drvm.until(async () => (await call('process.output', { pid })).nextOffset > 0);
    await suspend();
    await drvm.powerOff();
    drvm.spec = { limits: { cpuMilli: 1000, memoryMiB: DVOS_MEMORY_MIB + 16, diskGiB: 1, networkMbps: 0 } };
    await drvm.powerOn();
    await drvm.until(() => drvm.containers[0]!.status().resumeRefusal !== undefined);
    await expect(call('process.list', {})).rejects.toMatchObject({
      code: 'InsufficientResources',
      message: expect.stringContaining(`fisica cannot resume: no node has room for process ${pid}`),
    });
    drvm.spec = {};
    await drvm.limit(2, {});
    await drvm.limit(0, { memoryMiB: DVOS_MEMORY_MIB + 16 });
    await drvm.untilReady();
    expect(await call('process.list', {})).toMatchObject([{ pid, node: 'node3' }]);
    await call('process.kill', { pid, signal: 'USR1' });
    expect(await call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
    for (const index of [0, 1]) await drvm.limit(index, {});
  }, 60_000);

  test('is not resumed a second time from a copy of its image', async () => {
    const pid = await startWaiting();
    await suspend();
    await drvm.powerOff();
    const [image, copy] = [imageOn(0), join(drvm.folder, 'copy')];
    cpSync(image, copy, { recursive: true });
    await drvm.powerOn();
    await drvm.untilReady();
    expect((await finish(pid)).stdout).toBe('done\n');
    await drvm.until(() => !existsSync(image));
    await drvm.powerOff();
    cpSync(copy, image, { recursive: true });
    await drvm.powerOn();
    await drvm.untilReady();
    expect(await call('process.list', {})).toEqual([]);
    expect(lastEvent('system.resume-failed')).toContain('the files have changed since it was suspended');
  }, 60_000);

  test('ends its programs when it is stopped', async () => {
    const pid = await startWaiting();
    await suspend();
    drvm.spec = { stops: 1 };
    await restart();
    expect(await call('process.wait', { pid })).toMatchObject({
      exitCode: 137,
      reason: 'the DRVM was stopped',
    });
  }, 60_000);

  test('restarts discarded programs at its next start, if a drain or a backup comes first', async () => {
    const pid = await startScript(`echo began >> /service; ${WAIT}`, { restart: true });
    await drvm.until(async () => (await sizeOf('/service')) > 0);
    await suspend();
    for (const storageOnly of [true, true, false]) {
      drvm.spec = { stops: 2, discardedAtStop: 2, storageOnly };
      await restart();
    }
    expect((await finish(pid)).exit).toMatchObject({ exitCode: 0 });
    expect(String(await drvm.read('/service'))).toBe('began\nbegan\n');
    drvm.spec = { stops: 2 };
  }, 60_000);

  test('ends its programs when a backup is restored into it', async () => {
    const pid = await startWaiting();
    await suspend();
    drvm.spec = { ...drvm.spec, storageOnly: true };
    await restart();
    await expect(call('file.write', { path: '/other' })).rejects.toThrow('fisica is suspended');
    await call('archive.beginImport', { session: randomUUID(), files: 0, bytes: 0 });
    drvm.spec = { ...drvm.spec, storageOnly: false };
    await restart();
    expect((await call('process.wait', { pid })).reason).toContain('restored from a backup');
  }, 60_000);

  test('resumes on other nodes after a backup and a drain, with a deleted file open', async () => {
    const before = 'echo kept > /gone; exec 5< /gone; rm /gone; ds put key value; echo ram > /run/file';
    const pid = await startScript(
      `(cat /data; ${WAIT}; cat /data) | on node1 cat - | on node2 tee /copy2 | sha256sum`,
    );
    const holder = await startWaiting(before, 'cat - /run/file <&5; ds get key');
    await drvm.until(async () => (await sizeOf('/copy2')) === 2 * MIB);
    await suspend();
    drvm.spec = { ...drvm.spec, storageOnly: true };
    await restart();
    const session = randomUUID();
    await call('archive.beginExport', { session });
    await call('archive.read', { session, sequence: 0 });
    await call('archive.endExport', { session });
    await call('home.move', { to: 2, requestKey: 'drain' });
    drvm.spec = { ...drvm.spec, storageOnly: false, peers: drvm.peers.slice(1), home: 2, homeEpoch: 1 };
    await restart();
    expect((await call('process.list', {})).map(({ node }) => node)).not.toContain('node1');
    await call('file.write', { path: '/go' });
    expect((await drvm.outputOf(holder, 2)).stdout).toBe('kept\nram\nvalue\n');
    expect((await finish(pid)).stdout).toBe(`${TWICE}  -\n`);
  }, 90_000);
});

labDescribe('a suspended DRVM with replicas', () => {
  const isProtected = () => drvm.containers[primary()]!.status().followers?.indexes.length === 1;

  beforeAll(async () => {
    drvm = await Drvm.start({ spec: { replication: { replicas: 2, founders: [0, 1, 2] } } });
    await drvm.upload('/data', DATA);
  }, 60_000);
  afterAll(async () => drvm?.stop());

  test('resumes, and is protected again', async () => {
    await drvm.until(isProtected);
    const pid = await startScript(
      `(cat /data; ${WAIT}; cat /data) | on node2 tee /copy | on node3 sha256sum`,
    );
    await drvm.until(async () => (await sizeOf('/copy')) > 0.2 * MIB);
    await suspend();
    await drvm.powerOff();
    await drvm.powerOn();
    await drvm.until(() => lastEvent('system.resumed') !== undefined && isProtected());
    expect((await finish(pid)).stdout).toBe(`${TWICE}  -\n`);
  }, 90_000);

  test('gives replicated processes new backups, and lets them finish when their backups stop first', async () => {
    await drvm.until(isProtected);
    const script = `trap 'echo saved > /last; exit' TERM; (cat /data; ${WAIT}; cat /data) | sha256sum > /sum; touch /summed`;
    const node = `node${primary() + 1}`;
    const pid = await startScript(`${script}; while :; do sleep 0.05; done`, { replicate: true, node });
    const hasBackup = async () =>
      (await call('process.list', {})).find((row) => row.pid === pid)!.replication!.state === 'protected';
    await drvm.until(async () => (await sizeOf('/sum')) === 0 && (await hasBackup()));
    await suspend();
    await restart();
    await call('file.write', { path: '/go' });
    await drvm.until(async () => (await sizeOf('/summed')) === 0 && (await hasBackup()));
    expect(String(await drvm.read('/sum', primary()))).toBe(`${TWICE}  -\n`);
    await Promise.all(drvm.containers.map((container) => container.stop(60_000)));
    await restart();
    await call('file.remove', { path: '/go' });
    expect(String(await drvm.read('/last', primary()))).toBe('saved\n');
  }, 120_000);

  /** Suspends it with a program that waits and one that restarts, and starts all containers but the primary. */
  async function startWithoutPrimary() {
    await drvm.until(isProtected);
    const absent = primary();
    const waiting = await startWaiting();
    const service = await startScript(`echo began >> /service.$$; ${WAIT}`, { restart: true });
    await drvm.until(async () => (await sizeOf(`/service.${service}`)) > 0);
    await suspend();
    await drvm.powerOff();
    drvm.events.length = 0;
    const others = [0, 1, 2].filter((index) => index !== absent);
    for (const index of others) drvm.containers[index] = await drvm.startContainer(index);
    const awaited = `it is waiting for node${absent + 1}, which has its suspended programs`;
    await drvm.until(() =>
      others.every((index) => drvm.containers[index]!.status().detail.includes(awaited)),
    );
    return { absent, others, waiting, service, awaited };
  }

  test('waits for a primary that starts late', async () => {
    const { absent, others, waiting, service, awaited } = await startWithoutPrimary();
    await drvm.until(() => lastEvent('system.resume-failed') !== undefined);
    expect(lastEvent('system.resume-failed')).toContain(`${awaited}. Bring that node back, or give`);
    expect(await drvm.call('system.suspend', { timeoutMs: 60_000 }, { at: others[0] })).toMatchObject({
      processes: 0,
    });
    drvm.containers[absent] = await drvm.startContainer(absent);
    await drvm.until(() => lastEvent('system.resumed') !== undefined && isProtected());
    await call('process.kill', { pid: service, signal: 'KILL' });
    expect((await finish(waiting)).stdout).toBe('done\n');
    expect(String(await drvm.read(`/service.${service}`, primary()))).toBe('began\n');
  }, 120_000);

  test('does not fail over from a primary that has the image', async () => {
    await drvm.until(isProtected);
    const pid = await startWaiting();
    await suspend();
    drvm.spec = { ...drvm.spec, storageOnly: true };
    await restart();
    await drvm.until(isProtected);
    const lost = primary();
    const replica = drvm.containers[drvm.containers[lost]!.status().followers!.indexes[0]!]!;
    await drvm.containers[lost]!.stop(500);
    await drvm.until(() => replica.status().detail.includes('which has its suspended programs'));
    drvm.spec = { ...drvm.spec, storageOnly: false };
    await restart();
    expect((await finish(pid)).stdout).toBe('done\n');
  }, 120_000);

  test('starts from a replica once its programs are discarded: each has an event, and some restart', async () => {
    const { others, waiting, service } = await startWithoutPrimary();
    drvm.spec = { ...drvm.spec, stops: 1, discardedAtStop: 1 };
    for (const index of others) await drvm.limit(index, {});
    const eventOf = (pid: number) => drvm.events.find((event) => event.pid === pid && event.data?.lost);
    await drvm.until(() => eventOf(service) !== undefined);
    const lost = expect.stringContaining('its saved programs were discarded');
    expect(eventOf(waiting)).toMatchObject({ kind: 'process.exited', data: { lost } });
    expect(eventOf(service)).toMatchObject({ kind: 'process.restarted', data: { lost } });
    await drvm.until(
      async () => String(await drvm.read(`/service.${service}`, others[0])) === 'began\nbegan\n',
    );
  }, 120_000);
});

function flipByte(path: string): void {
  const bytes = readFileSync(path);
  bytes[bytes.length >> 1]! ^= 1;
  writeFileSync(path, bytes);
}
