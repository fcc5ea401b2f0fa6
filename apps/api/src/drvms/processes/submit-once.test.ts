import { DrvsError, OUTCOME_UNKNOWN } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { submitOnce } from './submit-once.js';

const lost = new DrvsError('NodeUnreachable', 'the link broke', { details: OUTCOME_UNKNOWN });
const away = new DrvsError('ContainerUnreachable', 'it is not running');
const refused = new DrvsError('InvalidInput', 'no such partition');

/** Each call gets the next of `responses`, and then the last one again. */
const submit = (responses: unknown[], timeoutMs = 10_000) =>
  submitOnce(
    async () => {
      const response = responses.length > 1 ? responses.shift() : responses[0];
      if (response instanceof Error) throw response;
      return response;
    },
    { requestKey: 'key', timeoutMs },
  ).catch((error) => error);

test('a request that was never delivered fails at once', async () => {
  expect(await submit([away, 'job 1'])).toBe(away);
});

test('after a lost response, the primary is asked until it gives the job or refuses it', async () => {
  expect(await Promise.all([submit([lost, away, 'job 1']), submit([lost, refused])])).toEqual([
    'job 1',
    refused,
  ]);
});

test('if it stays away, the error says that the outcome is unknown, and has the key', async () => {
  expect(await submit([lost, away], 1_200)).toMatchObject({
    message: 'it is not known whether the DRVM accepted the request: the link broke',
    details: { isOutcomeUnknown: true, requestKey: 'key' },
  });
});
