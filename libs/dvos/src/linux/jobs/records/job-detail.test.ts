import { msg } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { setDetail, storedDetailOf } from './job-detail.js';
import { Job } from './job-record.js';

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
