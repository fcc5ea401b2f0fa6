import { AsyncLocalStorage } from 'node:async_hooks';

/** Emptied when the request ends: a timer or a connection that it happened to start is not part of it. */
const scopes = new AsyncLocalStorage<{ id?: string }>();

/** Of the request that the running code serves, also through an operation, a job or another API process. */
export const currentRequestId = (): string | undefined => scopes.getStore()?.id;

/** @param work gets what to call when the request has ended */
export function enterRequest<T>(id: string | undefined, work: (leave: () => void) => T): T {
  const scope = { id };
  return scopes.run(scope, work, () => {
    scope.id = undefined;
  });
}

export const withRequestId = <T>(id: string | undefined, work: () => Promise<T>): Promise<T> =>
  enterRequest(id, (leave) => work().finally(leave));
