import { msg } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { setDetail, storedDetailOf } from './job-detail.js';
import { isDisplaced, isRecalled, Job } from './job-record.js';

const stored = (fields: object): Job =>
  Job.parse(JSON.parse(JSON.stringify({ id: 1, submission: 1, state: 'PENDING', name: 'fit', ...fields })));

test.each([
  ['it could not be started: the pool is full', 'not-started'],
  ['it could not be resumed, and keeps its checkpoint: no room', 'not-resumed'],
  ['requeued at the recall of its borrowed memory: it was not saved in time', 'recalled'],
  ['restored from a backup; it may have run since', 'restored'],
  ['requeued by ana', undefined],
])('a record of 0.5.0 with the detail "%s" gets the code %s', (detail, code) => {
  expect(stored({ detail }).detailCode).toBe(code);
});

test('a detail keeps its id and code when it is stored, and the next detail replaces both', () => {
  const job = stored({});
  setDetail(job, msg`requeued by ${'ana'}`, 'recalled');
  expect(stored(job)).toMatchObject({ detail: 'requeued by ana', detailCode: 'recalled' });
  expect(storedDetailOf(stored(job))).toMatchObject({ id: 'requeued by {0}', values: ['ana'] });
  setDetail(job, 'its dependency cannot be met');
  expect(stored(job)).toEqual(stored({ detail: 'its dependency cannot be met' }));
});

test.each([
  [{ reason: 'the recall of its borrowed memory' }, true, false],
  [{ reason: 'the maintenance of n1' }, false, true],
  [{}, false, false],
  [{ reason: 'other words', cause: 'recall' }, true, false],
])('a job that was saved with %j is recalled: %s, and displaced: %s', (reason, recalled, displaced) => {
  const save = { ...reason, nodes: ['n1'], checkpoints: {} };
  const job = stored({
    run: {
      key: 'k',
      startedAt: 0,
      parts: [],
      pausedMs: 0,
      steps: [],
      nextStep: 0,
      cpuMs: 0,
      peakBytes: 0,
      save,
    },
  });
  expect([isRecalled(job), isDisplaced(job)]).toEqual([recalled, displaced]);
});
