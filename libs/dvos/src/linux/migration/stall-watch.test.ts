import { type CheckpointProgress, DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { reportingStall, unlessStalled } from './stall-watch.js';

const never = new Promise<never>(() => {});
const node = (name: string, report: (poll: number) => CheckpointProgress | null) => {
  let polls = 0;
  return { name, progress: async () => report(++polls) ?? Promise.reject(new Error('no response')) };
};
const stuck = (name: string, step: CheckpointProgress['step']) => node(name, () => ({ step, mark: 'same' }));

test.each([
  ['CRIU on source hangs while saving it', stuck('source', 'dump'), stuck('target', null)],
  ['CRIU on target hangs while restoring it', stuck('source', null), stuck('target', 'restore')],
  ['its checkpoint is not arriving on target', stuck('source', null), stuck('target', null)],
  ['target or its agent is not responding', stuck('source', 'dump'), node('target', () => null)],
  ['source or its agent is not responding', { name: 'source', progress: () => never }, stuck('target', null)],
])('a step without progress is given up: %s', async (cause, source, target) => {
  await expect(unlessStalled(never, [source, target], 0)).rejects.toMatchObject({
    code: 'Timeout',
    message: expect.stringContaining(`no progress for 90 s: ${cause}`),
  });
});

test('a node that responds only now and then makes no progress by that', async () => {
  const flapping = node('target', (poll) => (poll % 2 ? null : { step: null, mark: 'same' }));
  await expect(unlessStalled(never, [flapping], 0)).rejects.toThrow('no progress');
});

test('a slow step goes on as long as one node makes some progress', async () => {
  const work = Promise.withResolvers<string>();
  const slow = node('target', (poll) => {
    if (poll === 60) work.resolve('moved');
    return { step: null, mark: String(Math.floor(poll / 15)) };
  });
  expect(await unlessStalled(work.promise, [stuck('source', null), slow], 0)).toBe('moved');
});

test('a node that responds only after several polls keeps its step going', async () => {
  const work = Promise.withResolvers<string>();
  let respond = (_: CheckpointProgress) => {};
  const overloaded = {
    name: 'target',
    progress: () =>
      new Promise<CheckpointProgress>((resolve) => {
        respond = resolve;
      }),
  };
  const source = node('source', (poll) => {
    if (poll % 10 === 0) respond({ step: 'restore', mark: String(poll) });
    if (poll === 60) work.resolve('moved');
    return { step: null, mark: 'same' };
  });
  expect(await unlessStalled(work.promise, [source, overloaded], 0)).toBe('moved');
});

test('the error of a step is passed on', async () => {
  await expect(unlessStalled(Promise.reject(new Error('refused')), [], 0)).rejects.toThrow('refused');
});

test('a step that cannot be given up reports its stall, and is still awaited', async () => {
  const stall = Promise.withResolvers();
  const work = stall.promise.then(() => 'running again');
  expect(await reportingStall(work, [stuck('source', 'restore')], stall.resolve, 0)).toBe('running again');
  expect((await stall.promise).message).toContain('waits for one of its file locks');
});

test('the timeout of such a step is not reported as a stall', async () => {
  const stalls = [];
  const work = Promise.reject(new DrvsError('Timeout', 'its own'));
  await expect(reportingStall(work, [], (error) => stalls.push(error), 0)).rejects.toThrow('its own');
  expect(stalls).toEqual([]);
});
