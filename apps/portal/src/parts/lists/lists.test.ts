import { expect, it } from '@jest/globals';
import { type BulkProgress, runBulk } from './run-bulk';

it('sends all requests before it waits, and reports each refusal and failed operation', async () => {
  const calls: string[] = [];
  let last: BulkProgress<string, string> | undefined;
  await runBulk(['a', 'refused', 'fails', 'immediate', 'b', 'c'], {
    begin: async (item) => {
      calls.push('begin');
      if (item === 'refused') return { error: 'no' };
      return item === 'immediate' ? {} : { operation: item };
    },
    failureOf: async (operation) => {
      calls.push('wait');
      return operation === 'fails' ? 'node down' : undefined;
    },
    onProgress: (progress) => {
      last = progress;
    },
    signal: new AbortController().signal,
  });
  expect(calls.indexOf('wait')).toBe(6);
  expect(last).toEqual({
    sent: 6,
    succeeded: 4,
    failures: [
      { item: 'refused', error: 'no' },
      { item: 'fails', error: 'node down' },
    ],
  });
});

it('sends no more requests once it is stopped', async () => {
  const stop = new AbortController();
  const sent: number[] = [];
  await runBulk([...Array(50).keys()], {
    begin: async (item) => {
      if (sent.push(item) === 10) stop.abort();
      return {};
    },
    failureOf: async () => undefined,
    onProgress: () => undefined,
    signal: stop.signal,
  });
  expect(sent).toEqual([...Array(10).keys()]);
});
