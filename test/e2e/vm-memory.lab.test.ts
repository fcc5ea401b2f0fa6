import { execFileSync } from 'node:child_process';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../support/drvm-files.js';
import { supervisorPidOf } from '../support/linux-stack.js';
import { words } from '../support/stack.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  instance,
  jails,
  killJail,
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

/** 640 MiB in long lines, so that comparisons touch few pages. */
const LINES = `perl -e 'print sprintf("%08x", $_ * 2654435761 % 2**32) x 32768, "\\n" for 1 .. 2560'`;

describeOnNodes('A guest with remote memory', 4, () => {
  beforeAll(installTinyImage);

  test('sorts in a buffer larger than any slice while each of its nodes is drained', async () => {
    await create('--cpu 3 --memory 1800Mi --nodes node1,node2,node3');
    const sort = 'LC_ALL=C sort -S 900M -T /nonexistent | md5sum';
    const pid = await start(
      `set -o pipefail; { echo ready >&2; ${LINES}; echo read >&2; until [ -e go ]; do sleep 1; done; } | ${sort}`,
    );
    await until('it pages', async () => (await guests())[0].pagingBytesPerSecond > 2 ** 20);
    for (const node of ['node1', 'node2', 'node3']) {
      await drvs(`node drain ${node}`);
      expect((await rows()).map((row) => row.node)).not.toContain(node);
      await drvs(`node restore ${node}`);
    }
    await putFile(stack, 'lab', '/home/go', '');
    expect(await exitOf(pid)).toMatchObject({ exitCode: 0 });
    expect(await stack.printed('lab', pid)).toBe(
      `ready\nread\n${execFileSync('sh', ['-c', `${LINES} | ${sort}`])}`,
    );
  });

  test('keeps it through a crash of all its supervisors, and a suspension', async () => {
    const finish = await startWriter(330, 10);
    const [before, { id, nodes }] = [await jails(), await show()];
    for (const { node } of nodes) process.kill(supervisorPidOf(stack, node, id), 'SIGKILL');
    await untilRunning();
    expect(await jails()).toEqual(before);
    await drvs('drvm suspend lab');
    expect(await jails()).toEqual({});
    await drvs('drvm resume lab');
    await finish();
  });

  test('stops with its cause when a lender is lost, and boots again', async () => {
    const pid = await start('echo kept >file; sync; echo ready; sleep 9000');
    await killJail((await instance()).shares[0].copies[0]);
    expect((await exitOf(pid)).reason).toMatch(/its memory on node\d was lost/);
    await untilRunning();
    expect(await sh('cat file')).toBe('kept\n');
  });

  test('goes on with two replicas when one lender after the other is lost', async () => {
    await stack.drvs(...words('drvm delete lab --yes'));
    await create('--cpu 3 --memory 1536Mi --nodes node1,node2,node3 --replicas 2');
    const finish = await startWriter(200, 5);
    for (const node of ['node2', 'node3']) {
      process.kill(supervisorPidOf(stack, node, (await show()).id), 'SIGKILL');
      await until('it is exposed', async () => (await guests())[0].detail.includes('one node only'));
      await untilRunning();
    }
    await drvs('node drain node1');
    await finish();
  });
});
