import { availableParallelism } from 'node:os';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect, jest, test } from '@jest/globals';
import { SMTPServer } from 'smtp-server';
import { labTest } from '../../support/lab.js';
import { freePort } from '../../support/ports.js';
import { words } from '../../support/stack.js';
import { NODES, SLOW_MS, stack, tasks, until } from '../linux-cluster/lab.js';
import {
  bash,
  completed,
  control,
  gate,
  open,
  setUpQueue,
  signIn,
  submit,
  untilEmpty,
  untilJob,
  untilPrinted,
} from './queue.js';

jest.setTimeout(SLOW_MS);

const GPU = 'node1/cdi:nvidia.com/gpu=0';

export function growthTests() {
  // The ceiling is all of a node's CPU.
  setUpQueue({
    nodes: ['node1'],
    cpu: 0.3,
    memoryMiB: 512,
    ceiling: { cpu: 3 * availableParallelism(), memoryMiB: 1_024 },
  });
  const mails = [];
  const smtp = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    onData: (stream, _session, done) => text(stream).then((mail) => done(null, `${mails.push(mail)}`)),
  });
  afterAll(() => smtp.close());

  test('waiting jobs make it borrow CPUs', async () => {
    const id = await submit('-a 1-3 --mem=50', gate('borrow'));
    await untilJob(`${id}_3`, { state: 'RUNNING' });
    open('borrow');
    await untilEmpty();
  });

  labTest('an empty queue gives them back', async () => {
    await until('it has one CPU again', async () => (await bash('sinfo -h -o %c')).stdout === '1\n');
  });

  test('a plan lends the memory that a job waits for', async () => {
    const id = await submit('--mem=700', 'true');
    await untilJob(id, { reason: 'Resources' });
    const plan = await until('a plan has a step', async () => {
      const { body } = await stack.rest('POST', 'plans', { kind: 'reallocate' });
      return body.steps.length > 0 && body;
    });
    await stack.json('plan', 'apply', plan.id);
    expect(await completed(id)).toBe('');
  });

  test('a GPU goes to one job at a time, and to none that has not asked', async () => {
    await stack.json('drvm', 'attach', 'lab', GPU);
    await until('the queue has it', async () => (await bash('sinfo -h -o %G')).stdout === 'gpu:1\n');
    const look = 'echo /dev/nvidia? $CUDA_VISIBLE_DEVICES';
    const first = await submit('--gres=gpu:1 --mem=50', `${look}; ${gate('gpu')}`);
    const second = await submit('--gpus=1 --mem=50', look);
    await untilPrinted(first, '/dev/nvidia0 0');
    expect(await completed(await submit('--mem=50', look))).toBe('/dev/nvidia?\n');
    await untilJob(second, { reason: 'Resources' });
    open('gpu');
    expect(await completed(second)).toBe('/dev/nvidia0 0\n');
  });

  test('an array sends one mail at its end, to its person', async () => {
    const asOwner = await signIn('owner');
    const port = await freePort();
    smtp.listen(port, '127.0.0.1');
    await stack.json(
      'setting',
      'set',
      'mail.smtp',
      JSON.stringify({ host: '127.0.0.1', port, from: 'drvs@example.org', requireTls: false }),
    );
    expect(mails.splice(0)).toEqual([expect.stringContaining('Test message')]);
    const options = words('-Q -a 0-1 -J sweep --mail-type=END --mail-user=stranger@example.org');
    await asOwner(['run', 'lab', 'sbatch', ...options, '--wrap', 'exit $SLURM_ARRAY_TASK_ID']);
    await until('it arrives', async () => mails.length > 0);
    expect(mails).toEqual([
      expect.stringMatching(/To: owner@example.org.*\(sweep\) in lab ended: .*FAILED/s),
    ]);
  });

  labTest('a job that only waits keeps its DRVM from being idle', async () => {
    await stack.rest('PUT', 'drvms/lab/lease', {
      forSeconds: 86_400,
      idleAction: 'stop',
      idleAfterSeconds: 3_600,
    });
    const idleSince = async () => (await stack.rest('GET', 'drvms/lab/lease')).body.idleSince;
    await until('it is idle', idleSince);
    const later = await submit('--begin=now+1day', 'true');
    await until('it is no longer', async () => (await idleSince()) === null);
    await delay(20_000);
    expect(await idleSince()).toBeNull();
    await control(later, 'cancel');
  });

  labTest(
    'jobs on borrowed memory pass through a drain, and those that wait make a node power on',
    async () => {
      await stack.json('drvm', 'detach', 'lab', GPU);
      const id = await submit('-a 1-3 --mem=400', gate('lent'));
      await until('two run', async () => {
        await stack.json('plan', 'reallocate', '--apply');
        return (await tasks()).length === 2;
      });
      await stack.json('node', 'drain', 'node1');
      expect(await tasks()).toHaveLength(2);
      const [{ node }] = await tasks();
      const others = NODES.filter((name) => name !== node);
      for (const name of others.slice(1)) await stack.json('node', 'drain', name);
      for (const name of others) await stack.json('node', 'power', 'off', name);
      const actions = async () => (await stack.json('plan', 'power')).steps.map(({ action }) => action);
      expect(await actions()).toContain('power-on');
      open('lent');
      await untilEmpty();
      await untilJob(id, { state: 'COMPLETED', restarts: 0 });
      await until('no node is needed', async () => (await actions()).length === 0);
      for (const name of others) {
        await stack.json('node', 'power', 'on', name);
        await stack.json('node', 'restore', name, '--mode', 'stay');
      }
    },
  );
}
