// Drains and plans together with the other features of a guest.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import { duringRequests } from '../support/during-requests.js';
import { freePort } from '../support/ports.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  local,
  rows,
  SLOW_MS,
  sh,
  show,
  stack,
  start,
  startWriter,
  until,
  untilRunning,
} from './vm/site.js';
import { installTinyImage } from './vm/tiny-image.js';

jest.setTimeout(SLOW_MS);

const OUTSIDE = '203.0.113.7';

const nodes = async () => (await show()).nodes.map(({ node }) => node).sort();

async function drainAndReopen() {
  const [node] = await nodes();
  await drvs(`node drain ${node}`);
  expect(await nodes()).not.toContain(node);
  await drvs(`node restore ${node} --mode stay`);
}

describeOnNodes('A guest', 3, () => {
  beforeAll(async () => {
    await installTinyImage();
    await create('--cpu 1 --memory 512Mi --nodes node1');
    await untilRunning();
  });

  test('resumes after its node was drained while it was suspended', async () => {
    const finish = await startWriter(20);
    await drvs('drvm suspend lab');
    await drainAndReopen();
    await drvs('drvm resume lab');
    await finish();
  });

  test('is drained during a backup, which restores', async () => {
    const sum = await sh('head -c 20M /dev/urandom >file; cksum file');
    const finish = await startWriter(20);
    const backup = drvs('backup create lab');
    await until('the backup runs', async () =>
      (await stack.list('operations')).some(
        ({ kind, state }) => kind.includes('backup') && state === 'running',
      ),
    );
    await Promise.all([backup, drainAndReopen()]);
    await finish();
    await sh('rm file');
    await drvs('backup restore lab --yes');
    expect(await sh('cksum file')).toBe(sum);
  });

  test('serves every request during drains', async () => {
    for (let round = 0; round < 3; round++) {
      await duringRequests(stack, 'lab', drainAndReopen);
    }
  });

  test('reaches a granted host, and stays on its node while it is connected', async () => {
    const onLoopback = (verb) => execFileSync('ip', ['address', verb, `${OUTSIDE}/32`, 'dev', 'lo']);
    onLoopback('add');
    const server = createServer().listen(0, OUTSIDE);
    try {
      await once(server, 'listening');
      const dial = `exec 3<>/dev/tcp/${OUTSIDE}/${server.address().port}`;
      expect(await sh(`bash -c '${dial}' 2>&1 || :`)).toContain('No route to host');
      await drvs(`drvm network lab --outbound ${OUTSIDE}/32`);
      const [[socket], pid] = await Promise.all([
        once(server, 'connection'),
        start(`${dial}; echo ready; cat <&3`),
      ]);
      await expect(drainAndReopen()).rejects.toThrow(`connected to ${OUTSIDE}`);
      socket.end('whole');
      await exitOf(pid);
      expect(await stack.printed('lab', pid)).toBe('ready\nwhole');
      await drainAndReopen();
    } finally {
      server.close();
      onLoopback('delete');
    }
  });

  test('serves a published port from another node', async () => {
    const [[from], port] = [await nodes(), await freePort()];
    const to = from === 'node1' ? 'node2' : 'node1';
    const server =
      '$s = IO::Socket::INET->new(LocalPort => 7000, Listen => 5); warn "ready"; print { $s->accept } "served" while 1';
    await start(`perl -MIO::Socket::INET -e '${server}'`);
    await drvs(`drvm resize lab nodes=+${to} cpu=2 memory=1Gi`);
    await drvs(`drvm network lab --publish ${from}:${port}:7000`);
    const response = () => text(connect(port, '127.0.0.1'));
    await until('the port is published', response);
    await drvs(`migrate lab 1 --to ${to}`);
    expect(await response()).toBe('served');
    await drvs(`drvm network lab --unpublish ${from}:${port}`);
  });

  test('keeps the replicas of its memory on different nodes', async () => {
    await drvs('drvm delete lab --yes');
    await create('--cpu 3 --memory 1536Mi --nodes node1,node2,node3 --replicas 2');
    const finish = await startWriter(200, 10);
    const copies = async () => (await rows()).filter(({ replicaGroup }) => replicaGroup === 'memory-0');
    const [first, second] = await copies();
    await expect(drvs(`drvm resize lab nodes=-${first.node}`)).rejects.toThrow('needs 3 nodes');
    expect((await drvs(`plan drain ${first.node}`)).rejected).toMatchObject([{ rule: 'quorum' }]);
    await drvs(`node drain ${first.node} --allow-unprotected`);
    expect((await copies()).map(({ node }) => node)).toEqual([(await guests())[0].node, second.node]);
    await drvs(`node restore ${first.node}`);
    expect((await copies()).map(({ node }) => node)).toEqual([first.node, second.node]);

    await drvs('drvm resize lab memory=2400Mi');
    await drvs(`migrate lab ${first.pid} --to ${second.node}`);
    expect((await guests())[0].detail).toContain('one node only');
    await untilRunning();
    await finish();
    await drvs('drvm delete lab --yes');
  });

  test('of a course is collected while it is suspended, and its disk and memory stay as they are', async () => {
    writeFileSync(local('roster.csv'), 'username\nana\n');
    await drvs('template create aula --tenant fisica --dvos vm --cpu 1 --memory 512Mi --disk 1Gi');
    await drvs(`course create so --template aula --roster ${local('roster.csv')} --no-invitations`);
    await sh('echo unsynced >work; echo kept | sudo tee /run/memory', 'guest1', 'so-ana');
    await drvs('drvm suspend so-ana');
    const { id } = await drvs('drvm show so-ana');
    const checksum = () => execFileSync('cksum', [`${stack.data}/pool/drvms/${id}/home/guest1.qcow2`]);
    const before = checksum();
    await drvs(`course collect so -o ${local('so.zip')}`);
    const files = Object.values(unzipSync(readFileSync(local('so.zip'))));
    expect(files.map((bytes) => strFromU8(bytes))).toContain('unsynced\n');
    expect(checksum()).toEqual(before);
    await drvs('drvm resume so-ana');
    expect(await sh('cat work /run/memory', 'guest1', 'so-ana')).toBe('unsynced\nkept\n');
  });
});
