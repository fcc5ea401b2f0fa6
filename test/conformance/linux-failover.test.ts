import { existsSync } from 'node:fs';
import { afterAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

describeAsRoot('a task of a linux DRVM whose primary’s node shuts down', () => {
  let drvm: AgentDrvm;
  afterAll(() => drvm?.stop());

  test('runs on, and gets SIGTERM only when its own node does', async () => {
    drvm = await AgentDrvm.linux(2);
    const has = (name) => existsSync(`${drvm.pool}/drvms/${drvm.id}/home/${name}`);
    const args = ['-c', 'trap "touch terminated; exit" TERM; touch ready; sleep 3000 & wait'];
    const { pid } = await drvm.call('process.start', { program: 'sh', args, node: 'node2' });
    await eventually('it is ready', async () => has('ready'));
    const boot = await drvm.shutDown(0);
    boot();
    await eventually(
      'node1 is ready',
      async () => (await drvm.call('container.status', {})).isReady,
      SLOW_MS,
    );
    await eventually(
      'node2 has joined again',
      () => drvm.call('process.start', { program: 'true', node: 'node2' }, { at: 1 }),
      SLOW_MS,
    );
    expect(await drvm.call('process.list', {})).toContainEqual(
      expect.objectContaining({ pid, state: 'running' }),
    );
    await drvm.shutDown(0);
    expect(has('terminated')).toBe(false);
    await drvm.shutDown(1);
    expect(has('terminated')).toBe(true);
  });
});
