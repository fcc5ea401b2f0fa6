import { expect, jest, test } from '@jest/globals';
import { signalSupervisor } from '../linux-cluster/failover.js';
import { exitOf, primaryNode, SLOW_MS, stack, start, until, untilWhole } from '../linux-cluster/lab.js';
import {
  completed,
  gate,
  open,
  outputOf,
  read,
  submit,
  untilEmpty,
  untilJob,
  untilPrinted,
} from './queue.js';

jest.setTimeout(SLOW_MS);

async function startJob(options, name) {
  const id = await submit(
    options,
    `trap "exit 0" TERM; srun sh -c 'echo run $SLURM_RESTART_COUNT; ${gate(name)}' & wait $!`,
  );
  await untilPrinted(id, 'run');
  return id;
}

export function failureTests() {
  test('a job or a run whose client gives up on a frozen primary never starts', async () => {
    const [primary, script] = [await primaryNode(), '#!/bin/sh\necho ran >> abandoned\n'];
    const client = new AbortController();
    const post = (path, body) =>
      fetch(`${stack.url}/api/v1/drvms/lab/${path}`, {
        method: 'POST',
        headers: { authorization: `Bearer ${stack.token}`, 'content-type': 'application/json' },
        body: JSON.stringify(body),
        signal: client.signal,
      }).catch(({ name }) => name);
    const [last] = (await stack.rest('GET', 'audit?limit=1')).body.items;
    const untilAudited = (stage) =>
      until(`both have ${stage}`, async () => {
        const { items } = (await stack.rest('GET', 'audit?limit=50')).body;
        const actions = items.filter(({ id }) => Number(id) > Number(last.id)).map(({ action }) => action);
        return [`job.submit.${stage}`, `process.start.${stage}`].every((each) => actions.includes(each));
      });
    await signalSupervisor(primary, 'SIGSTOP');
    try {
      const requests = [post('jobs', { script }), post('processes', { program: 'sh', args: ['-c', script] })];
      await untilAudited('requested');
      client.abort();
      expect(await Promise.all(requests)).toEqual(['AbortError', 'AbortError']);
      await untilAudited('failed');
    } finally {
      await signalSupervisor(primary, 'SIGCONT');
    }
    await completed(await submit('-J repeat', script));
    await untilEmpty();
    expect(read('abandoned')).toBe('ran\n');
  });

  test('with the primary’s node, only the jobs there are lost, and requeued unless they refuse', async () => {
    const requeued = await startJob('-w node1', 'lost');
    const refusing = await startJob('-w node1 --no-requeue', 'lost');
    const elsewhere = await startJob('-w node2,node3', 'lost');
    const waiting = await submit(`-a 1-3 -d afterok:${requeued}`, 'echo later');
    await signalSupervisor('node1', 'SIGKILL');
    await untilJob(refusing, { state: 'NODE_FAIL' });
    await untilPrinted(requeued, 'run 1');
    open('lost');
    expect(await completed(requeued)).toBe('run 1\n');
    expect(read(`.slurm-${requeued}.out.job${requeued}.run1`)).toMatch(
      /^run\n.*DUE TO JOB REQUEUE.*node lost.*\n$/,
    );
    expect(await completed(elsewhere)).toBe('run\nrun\n');
    expect(await completed(`${waiting}_3`)).toBe('later\n');
    await untilEmpty();
    await untilWhole();
  });

  test('a job whose second node is lost is requeued, though its script has gone on', async () => {
    const id = await submit(
      '-w node2,node3',
      `srun -K sh -c 'echo run $SLURM_RESTART_COUNT; ${gate('second')}'; true`,
    );
    await untilPrinted(id, 'run\nrun\n');
    await signalSupervisor('node3', 'SIGKILL');
    await untilPrinted(id, 'run 1\nrun 1\n');
    open('second');
    await untilJob(id, { state: 'COMPLETED', restarts: 1 });
  });

  test('a job continues after a suspension, and runs again after a stop', async () => {
    const suspended = await startJob('-w node2,node3', 'resumed');
    const stopped = await startJob('-w node1 -c 2', 'started');
    const { pid } = await start('exit 6', { cpus: 1, node: 'node1' });
    await stack.json('drvm', 'suspend', 'lab');
    await stack.json('drvm', 'resume', 'lab');
    open('resumed');
    expect(await completed(suspended)).toBe('run\nrun\n');
    await stack.json('drvm', 'stop', 'lab');
    await stack.json('drvm', 'start', 'lab');
    open('started');
    await untilJob(stopped, { state: 'COMPLETED', restarts: 1 });
    expect(outputOf(stopped)).toBe('run 1\n');
    expect(await exitOf(pid)).toMatchObject({ exitCode: 6 });
  });
}
