import { once } from 'node:events';
import { type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { eventually, words } from '../../support/stack.js';
import { enter } from './applications.js';
import { begin, rest, run, SLOW_MS, stack } from './site.js';

const lab = () => rest('GET', 'drvms/lab');

export function continuityTests() {
  let shell: ReturnType<typeof begin>;
  let app: Awaited<ReturnType<typeof enter>>;
  let socket: Socket;
  let transfers: ReturnType<typeof begin>;
  let turn = 0;

  async function expectShell() {
    shell.type(`echo $kept-${++turn}\n`);
    await shell.shows(`here-${turn}`);
  }

  async function expectSocket() {
    const frame = Buffer.of(0x81, 1, ++turn);
    socket.write(frame);
    expect(await once(socket, 'data')).toEqual([frame]);
  }

  beforeAll(async () => {
    shell = begin('ssh -tt lab@drvs');
    shell.type('kept=here\n');
    app = await enter('jupyterlab');
    socket = await app.socket();
    // Both stay unfinished until a line is typed, so their servers are saved twice with a file open.
    transfers = begin(`env scp -F config -i ana.key -l 40000 big lab@drvs:paused & up=$!
      env scp -F config -i ana.key -l 40000 lab@drvs:other/big paused & down=$!
      until test -s paused && ssh -n lab@drvs test -s paused; do sleep 0.02; done
      kill -STOP $up $down; echo paused; read; kill -CONT $up $down
      wait $up; wait $down; cmp big paused; ssh -n lab@drvs cmp paused other/big`);
    await transfers.shows('paused');
  });

  test(
    'pass through a drain with every byte, and tmux is there afterwards',
    async () => {
      await run(
        `mkdir project; printf '#!/bin/sh\\n#SBATCH --mem=100M -o result\\nexpr 6 \\\\* 7' >project/job.sh; rsync -a project lab@drvs:`,
      );
      const first = begin('ssh -tt lab@drvs tmux new -s work');
      await first.shows('[work]');
      first.type('cd project; echo at-$PWD\n');
      await first.shows('at-/home/project');
      first.kill();

      const traffic = begin(
        `until test -e drained; do head -c 200000 /dev/urandom; sleep 0.02; done | tee sent | ssh lab@drvs cat >echoed; cmp sent echoed`,
      );
      const copies = begin(
        'until test -e drained; do scp -l 80000 big lab@drvs:copy; ssh lab@drvs cat copy | cmp - big; done',
      );
      const [{ node: from }] = (await lab()).nodes;
      await stack.json('node', 'drain', from);
      expect((await lab()).nodes[0].node).not.toBe(from);
      await run('touch drained');
      for (const each of [traffic, copies])
        expect(await each.ended).toEqual({ code: 0, stdout: '', stderr: '' });
      await expectShell();
      await expectSocket();

      const again = begin('ssh -tt lab@drvs tmux attach -t work');
      await again.shows('at-/home/project');
      again.type('sbatch --wait job.sh; echo done-$?\n');
      await again.shows('done-0');
      again.kill();
      expect(await run('scp lab@drvs:project/result .; cat result')).toBe('42\n');
      await stack.json('node', 'restore', from);
    },
    SLOW_MS,
  );

  test(
    'wait through a suspension, which a key ends and a forgotten tab does not',
    async () => {
      await stack.json(...words('drvm suspend lab'));
      expect((await app.get('/api/kernels?1')).status).toBe(409);
      await sleep(3_000);
      expect((await lab()).suspended).toBe(true);
      await expectShell();
      await expectSocket();
      transfers.type('\n');
      expect(await transfers.ended).toEqual({ code: 0, stdout: 'paused\n', stderr: '' });
    },
    SLOW_MS,
  );

  labTest(
    'keep the DRVM awake while somebody types, and no longer',
    async () => {
      await stack.json(...words('drvm lease lab --for 1d --idle suspend:1m'));
      for (let keys = 0; keys < 9; keys++) await sleep(10_000).then(expectShell);
      const idleEvents = async () =>
        (await stack.list('events?limit=500')).filter(({ kind }) => kind === 'lease.idle');
      expect(await idleEvents()).toEqual([]);
      await eventually('it is suspended', async () => (await lab()).suspended, 180_000);
      expect(await idleEvents()).toHaveLength(1);
      await expectSocket();
    },
    SLOW_MS,
  );

  test('end with the cause when the DRVM is stopped', async () => {
    await stack.json(...words('drvm stop lab'));
    expect(await shell.ended).toMatchObject({
      code: 255,
      stderr: expect.stringContaining('lab was stopped'),
    });
    socket.destroy();
  });
}
