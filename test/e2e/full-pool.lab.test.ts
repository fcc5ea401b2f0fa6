// DRVMs of two departments on a pool of 3 GiB without quotas.
import { execFileSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { signalTask, startLinuxStack, startTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, type Stack, words } from '../support/stack.js';

jest.setTimeout(240_000);

const MIB = 2 ** 20;
const ENDLESS = 'dd if=/dev/zero bs=1M of=large$RANDOM';
const MAPPED = `python3 -c "
import mmap
file = open('mapped', 'w+b'); file.truncate(8 << 30); memory = mmap.mmap(file.fileno(), 0)
while True: memory.write(bytes(1 << 20))"`;

describeAsRoot('A small pool without quotas', () => {
  describeWith('cc')('with the DRVMs of two departments', () => {
    let stack: Stack;
    let started: { drvm: string; pid: number } | undefined;
    const host = (script) => execFileSync('sh', ['-ec', script], { cwd: stack.data, encoding: 'utf8' });
    const run = (drvm, script) => stack.drvs('run', drvm, 'bash', '-ec', script);
    const pool = () => statfsSync(`${stack.data}/pool`);
    const usedMiB = () => ((pool().blocks - pool().bfree) * pool().bsize) / MIB;

    async function untilStopped(drvm, script) {
      const { pid } = await startTask(stack, drvm, ['bash', '-c', script]);
      started = { drvm, pid };
      await eventually('it is stopped', async () =>
        (await stack.list('events?order=newest')).some(
          ({ data, text }) =>
            data?.pid === pid && text.includes(script.slice(0, 6)) && text.includes('was stopped because'),
        ),
      );
      let former: string;
      const isSteady = async () => {
        const before = former;
        former = `${Math.round(usedMiB() / 8)} ${pool().ffree >> 8}`;
        return before === former;
      };
      await eventually('the pool no longer fills', isSteady, 90_000, 3_000);
    }

    async function expectRows() {
      const script = 'seq -f "%0200g" 100000 >rows; sync rows; wc -l <rows; rm rows';
      expect(await run('other', script)).toEqual({ code: 0, stdout: '100000\n', stderr: '' });
    }

    beforeAll(async () => {
      stack = await startLinuxStack(1);
      host(`truncate -s 3G ../pool.img; mkfs.ext4 -q -m 0 -N 60000 -d pool ../pool.img
        mount -o loop ../pool.img pool; chmod 711 pool`);
      await stack.json(...words('tenant create quimica'));
      await stack.json(...words('tenant allow quimica linux'));
      for (const each of [
        'shared --tenant fisica --accounts shared',
        'personal --tenant fisica',
        'other --tenant quimica',
      ])
        await stack.json(
          ...words(`drvm create ${each} --dvos linux --nodes 1 --cpu 0.5 --memory 512Mi --disk 1Gi`),
        );
    });

    afterEach(async () => {
      if (!started) return;
      const { drvm, pid } = started;
      started = undefined;
      await signalTask(stack, drvm, pid, 'KILL');
      await stack.rest('GET', `drvms/${drvm}/processes/${pid}/wait`);
      host('rm -rf pool/filler pool/drvms/*/home/large* pool/drvms/*/home/*/large* pool/drvms/*/home/mapped');
      await eventually('it has room again', async () => (await run(drvm, 'true')).code === 0);
    });

    afterAll(async () => {
      try {
        for (const name of ['shared', 'personal', 'other']) await stack.drvs('drvm', 'stop', name);
        host('umount --lazy pool');
      } finally {
        await stack?.stop();
      }
    });

    test('fallocate takes nothing, and programs that use it or copy_file_range write instead', async () => {
      const { stdout } = await run(
        'shared',
        `fallocate -l 2G one 2>&1 || rm one
        python3 -c "import os; os.posix_fallocate(os.open('two', os.O_CREAT | os.O_RDWR), 0, 20 << 20)"
        cp two three; fallocate --punch-hole -l 10M three; du -m --apparent-size two three; rm two three`,
      );
      expect(stdout).toMatch(/Operation not supported\n20\ttwo\n20\tthree\n$/);
    });

    test.each([
      ['four fast writers', 'shared', `: fast; for n in 1 2 3 4; do ${ENDLESS} & done; wait`],
      [
        'short writers without a parent',
        'shared',
        `: brief; while :; do (${ENDLESS} count=4 status=none &) | cat; done`,
      ],
      ['a shared mapping', 'shared', MAPPED],
      ['a deleted file', 'shared', 'exec >large; rm large; cat /dev/zero'],
      ["one person's writers", 'personal', `: mine; ${ENDLESS} & ${ENDLESS}`],
    ])('%s stay near the limit of 1 GiB, and the other department writes on', async (_name, drvm, script) => {
      await untilStopped(drvm, script);
      expect(usedMiB()).toBeLessThan(1_700);
      await expectRows();
    });

    test('single writes of 2 GiB are ended before they fill the pool', async () => {
      const write = `python3 -c "import mmap, os, sys; os.write(1, mmap.mmap(-1, 2 << 30, mmap.MAP_PRIVATE))"`;
      const { pid } = await startTask(stack, 'shared', [
        'bash',
        '-c',
        `for n in 1 2 3; do ${write} >large$n & done; wait`,
      ]);
      started = { drvm: 'shared', pid };
      let leastMiB = Number.POSITIVE_INFINITY;
      const watch = setInterval(() => {
        leastMiB = Math.min(leastMiB, (pool().bavail * pool().bsize) / MIB);
      }, 5);
      await stack.rest('GET', `drvms/shared/processes/${pid}/wait`).finally(() => clearInterval(watch));
      expect(leastMiB).toBeGreaterThan(20);
      await expectRows();
    });

    test('in an overcommitted pool, only the DRVM that grows is stopped', async () => {
      host(`fallocate -l ${pool().bavail * pool().bsize - 800 * MIB} pool/filler`);
      await untilStopped('shared', ': over; while :; do head -c 8M /dev/zero; sleep 0.03; done >large');
      await expectRows();
    });

    test('empty files do not use up the inodes', async () => {
      await untilStopped(
        'shared',
        ': empty; mkdir large; for ((n = 0; ; n++)); do : >large/$n; ((n % 100)) || sleep 0.02; done',
      );
      expect(pool().ffree).toBeGreaterThan(6_000);
      await expectRows();
    });
  });
});
