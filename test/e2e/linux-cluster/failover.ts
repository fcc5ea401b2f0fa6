// Tasks that outlive the primary, or their link to it.
import { expect, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { supervisorPidOf } from '../../support/linux-stack.js';
import {
  drvm,
  exitOf,
  otherNodes,
  primaryNode,
  prints,
  SLOW_MS,
  stack,
  start,
  until,
  untilWhole,
} from './lab.js';

export const signalSupervisor = async (node, signal) =>
  process.kill(supervisorPidOf(stack, node, (await drvm()).id), signal);

/** Starts a task on each node that counts without a break. @returns a function that ends them and checks every line */
export async function startCounters(nodes: string[], name: string) {
  const script = `i=0; until [ -e ${name} ]; do i=$((i + 1)); echo $i; sleep 0.01; done; echo end $i; exit 7`;
  const counters = await Promise.all(nodes.map((node) => start(script, { node, restart: true })));
  for (const { pid } of counters) await prints(pid, '10\n');
  return async () => {
    await until('the DRVM responds', () => putFile(stack, 'lab', `/home/${name}`, '').then(() => true));
    for (const { pid } of counters) {
      expect(await exitOf(pid)).toMatchObject({ exitCode: 7, reason: null });
      const lines = (await stack.printed('lab', pid)).trim().split('\n');
      expect(lines).toEqual(lines.map((_, at) => (at === lines.length - 1 ? `end ${at}` : String(at + 1))));
    }
  };
}

export function failoverTests() {
  test(
    'tasks on other nodes outlive the primary’s supervisor, and print every line once',
    async () => {
      const [primary, others] = [await primaryNode(), await otherNodes()];
      const finish = await startCounters(others, 'crashed');
      const child = 'echo ready; until [ -e crashed ]; do sleep 0.1; done; exit 5';
      const parent = await start(`on ${others[1]} sh -c '${child}'; echo $?`, { node: others[0] });
      await prints(parent.pid, 'ready');
      const own = await start('sleep 3000', { node: primary });
      await signalSupervisor(primary, 'SIGKILL');
      expect(await exitOf(own.pid)).toMatchObject({ reason: expect.stringContaining('node lost') });
      await finish();
      await exitOf(parent.pid);
      expect(await stack.printed('lab', parent.pid)).toBe('ready\n5\n');
      await untilWhole();
    },
    SLOW_MS,
  );
}
