import { execFileSync } from 'node:child_process';
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../test/support/requirements.js';
import { AgentWorld } from './testing/agent-process.js';
import { until } from './testing/api-peer.js';

const MIB = 2 ** 20;
const FULL = { code: 'InsufficientResources', message: 'the disk of the node is full' };

describeAsRoot('a node whose disk is full', () => {
  test('refuses a new DRVM, and starts one that it has while that can write its state', async () => {
    await using world = await AgentWorld.create();
    const drvms = join(world.data, 'drvms');
    execFileSync('mount', ['--mkdir', '-t', 'tmpfs', '-o', 'size=96m,mode=711', 'tmpfs', drvms]);
    const leaveFree = (bytes: number): void => {
      const filler = join(drvms, 'filler');
      rmSync(filler, { force: true });
      const { bavail, bsize } = statfsSync(drvms);
      writeFileSync(filler, Buffer.alloc(bavail * bsize - bytes));
    };
    try {
      world.spawn();
      await world.api.connected();
      const stop = () => world.api.call('drvm.stop', { drvmId: 'old', graceMs: 0 }, { timeoutMs: 60_000 });
      await world.start('old');
      await stop();
      const late = await world.spec('late');

      leaveFree(15 * MIB);
      await expect(world.start('new')).rejects.toMatchObject(FULL);
      await expect(world.api.call('drvm.start', late, { timeoutMs: 60_000 })).rejects.toMatchObject(FULL);
      await world.api.call('drvm.delete', { drvmId: 'late' }, { timeoutMs: 60_000 });
      await world.start('old');
      // It notices at its first flush, which may come before or after the start has returned.
      await until('it is degraded', async () => (await world.state('old')).state === 'degraded');
      expect(await world.state('old')).toMatchObject({ detail: FULL.message, restarts: 0 });
      await stop();

      leaveFree(0);
      await expect(world.start('old')).rejects.toMatchObject(FULL);
    } finally {
      await world.kill('SIGKILL');
      execFileSync('umount', ['--lazy', drvms]);
    }
  }, 120_000);
});
