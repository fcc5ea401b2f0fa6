import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { rest, run, stack } from '../interactive/site.js';
import { expectResults, expectSameJobsRun, expectSessions, NODES } from './site.js';

/** Maintains each node in turn, with the defaults, while one backup follows another. */
export async function expectUnnoticedMaintenance(reboot, backupIntervalMs = 0) {
  expect(await stack.json('node', 'drain', 'node1', '--dry-run')).toMatchObject({ isComplete: false });
  const preview = await stack.json('node', 'drain', 'node1', '--dry-run', '--then', 'save');
  expect(preview).toEqual({ ...preview, isComplete: true });

  const over = new AbortController();
  const backups = (async () => {
    while (!over.signal.aborted) {
      const interval = sleep(backupIntervalMs, undefined, over).catch(() => {});
      await Promise.all([stack.json('backup', 'create', 'lab'), interval]);
    }
  })();
  const maintenance = maintain(reboot).finally(() => over.abort());
  const [{ error, result }] = await Promise.all([maintenance, backups]);
  expect(error).toBeNull();
  for (const { drained } of result.nodes)
    expect(drained.parked.flatMap(({ savedJobs }) => savedJobs)).not.toEqual([]);
  await expectSessions();
  await expectSameJobsRun();
  await expectResults();
  await stack.json('backup', 'verify', 'lab');
}

async function maintain(reboot) {
  const { id } = await rest('POST', 'maintenances', { nodes: NODES });
  const rebooted = new Set();
  for (; ; await sleep(300)) {
    const operation = await rest('GET', `operations/${id}`);
    if (operation.endedAt) return operation;
    const [node] = operation.awaits ?? [];
    if (node === undefined || rebooted.has(node)) continue;
    await reboot(node);
    rebooted.add(node);
    expect(await rest('GET', 'drvms/lab')).toMatchObject({ state: 'running' });
    await expectSessions();
    // Ana removes the program that her job runs, as `make clean` does.
    await run('ssh lab@drvs rm -f mpi-squares');
    // The queue accepts a job that needs the node.
    await run(`ssh lab@drvs 'scancel $(sbatch --parsable -N 2 --wrap true)'`, 'eva');
    expect(await run(`ssh lab@drvs sinfo -h -n ${node} -o %T`, 'eva')).toBe('drained\n');
    await stack.json('op', 'continue', id);
  }
}
