import { type Client, CombinedError } from '@urql/core';
import { OperationSubscription } from './operations';

/** An error that came as data, such as an operation's or a row's, in the form that the error components take. */
export const asError = ({
  message,
  ...extensions
}: {
  message: string;
  code?: string;
  hint?: string | null;
}) =>
  new CombinedError({
    graphQLErrors: [{ message, extensions: { ...extensions, hint: extensions.hint ?? undefined } }],
  });

/**
 * Waits until an operation has ended. After `signal` it never resolves.
 * @param stateInWords describes an end without an error, such as a cancellation
 */
export function failureOf(
  client: Client,
  id: string,
  stateInWords: (state: string) => string,
  signal: AbortSignal,
): Promise<CombinedError | undefined> {
  return new Promise((resolve) => {
    const { unsubscribe } = client
      .subscription(OperationSubscription, { id })
      .subscribe(({ data, error }) => {
        const operation = data?.operation;
        if (!error && !operation?.endedAt) return;
        queueMicrotask(() => unsubscribe());
        if (error || !operation || operation.state === 'succeeded') resolve(error);
        else
          resolve(
            asError(operation.error ?? { code: operation.state, message: stateInWords(operation.state) }),
          );
      });
    signal.addEventListener('abort', unsubscribe, { once: true });
  });
}
