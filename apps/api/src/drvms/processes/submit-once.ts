/** Sends a primary a request that starts work. After a lost response, the same key asks what became of it. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DrvsError,
  isInconclusive,
  isOutcomeUnknown,
  msg,
  OUTCOME_UNKNOWN,
  type RpcCallOptions,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';

/** Less than the minute after which the portal and common proxies give up. */
export const ASK_FOR_MS = 50_000;
const PAUSE_MS = 500;

/**
 * @param signal the client has gone. That, like a timeout, makes the primary withdraw what it has not confirmed yet.
 * @throws DrvsError with `details.isOutcomeUnknown`; after any other, nothing was started
 */
export async function submitOnce<T>(
  send: (options: RpcCallOptions) => Promise<T>,
  { requestKey, timeoutMs, signal }: { requestKey: string; timeoutMs: number; signal?: AbortSignal },
): Promise<T> {
  let deadline = new Deadline(timeoutMs);
  let lost: DrvsError | undefined;
  do {
    try {
      return await send({ timeoutMs: deadline.remainingMs, signal });
    } catch (error) {
      if (signal?.aborted) throw new DrvsError('Cancelled', 'its caller has stopped waiting');
      if (lost === undefined && isOutcomeUnknown(error)) {
        lost = DrvsError.from(error);
        deadline = new Deadline(Math.min(deadline.remainingMs, ASK_FOR_MS));
      }
      // A suspended DRVM refuses a request before it looks at the key.
      const isSuspended = DrvsError.from(error).details?.reason === 'suspended';
      if (lost === undefined || !(isInconclusive(error) || isSuspended)) throw error;
    }
    await sleep(PAUSE_MS);
  } while (deadline.remainingMs > PAUSE_MS);
  throw new DrvsError(
    lost.code,
    msg`it is not known whether the DRVM accepted the request: ${lost.texts.message}`,
    {
      hint: 'Send it again from the same form, or with the same requestKey or Idempotency-Key. It runs only once.',
      details: { ...OUTCOME_UNKNOWN, requestKey },
      cause: lost,
    },
  );
}
