import { DrvsError } from '@drvs/contracts';
import { expect, jest, test } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { toClientError } from './client-error.js';

test('only an internal error is logged, and the client gets its reference instead of its text', () => {
  const log = jest.spyOn(Logger.prototype, 'error').mockImplementation(() => {});
  try {
    const refusal = new DrvsError('NotAllowed', 'no');
    expect(toClientError(refusal)).toBe(refusal);
    expect(toClientError(AbortSignal.abort().reason).code).toBe('StateConflict');
    const { message } = toClientError(new Error('cannot open /var/lib/drvs/key'));
    const [, reference] = /^an unexpected internal error \(reference (.+)\)$/.exec(message);
    expect(log.mock.calls).toEqual([
      [`internal error ${reference}`, expect.stringContaining('/var/lib/drvs/key')],
    ]);
  } finally {
    log.mockRestore();
  }
});
