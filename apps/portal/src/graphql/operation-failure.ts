import type { Client } from '@urql/core';
import { type ApiError, toApiError } from '@/parts/errors';
import { OperationSubscription } from './operations';

/**
 * Waits until an operation has ended. After `signal` it never resolves.
 * @param stateInWords describes an end without an error, such as a cancellation
 */
export function failureOf(
  client: Client,
  id: string,
  stateInWords: (state: string) => string,
  signal: AbortSignal,
): Promise<ApiError | undefined> {
  return new Promise((resolve) => {
    const { unsubscribe } = client
      .subscription(OperationSubscription, { id })
      .subscribe(({ data, error }) => {
        const operation = data?.operation;
        if (!error && !operation?.endedAt) return;
        queueMicrotask(() => unsubscribe());
        if (error || !operation || operation.state === 'succeeded') resolve(error && toApiError(error));
        else if (operation.error) resolve({ ...operation.error, requestId: operation.requestId });
        else resolve({ code: operation.state, message: stateInWords(operation.state) });
      });
    signal.addEventListener('abort', unsubscribe, { once: true });
  });
}
