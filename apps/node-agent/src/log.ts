import { AsyncLocalStorage } from 'node:async_hooks';
import { pino } from 'pino';

export type Log = ReturnType<typeof createLog>;

const calls = new AsyncLocalStorage<{ requestId?: string }>();

/** Structured lines on standard output. */
export function createLog(level: string, node: string) {
  return pino({
    level,
    base: { part: 'agent', node },
    timestamp: pino.stdTimeFunctions.isoTime,
    mixin: () => ({ ...calls.getStore() }),
  });
}

/** Lines carry this id until `work` ends; not afterwards, when a container that it started exits. */
export function withRequestId<T>(requestId: string | undefined, work: () => Promise<T>): Promise<T> {
  const call = { requestId };
  return calls.run(call, work).finally(() => {
    call.requestId = undefined;
  });
}
