import { DrvsError, describeCall, type RpcContext } from '@drvs/contracts';
import { type Log, withRequestId } from '../log.js';

/** Serves a call of the API, and logs it under the id of the request that caused it. */
export function logCall(
  log: Log,
  params: unknown,
  context: RpcContext,
  work: () => unknown,
): Promise<unknown> {
  const { level, ...call } = describeCall(context.method, params, context.requestId);
  const began = performance.now();
  const line = () => ({ ...call, ms: Math.round(performance.now() - began) });
  return withRequestId(context.requestId, async () => {
    try {
      const result = await work();
      log[level](line(), 'call');
      return result;
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      const isAwaited = context.requestId !== undefined && !context.signal.aborted;
      log[isAwaited ? 'info' : level]({ ...line(), code, reason: message }, 'call failed');
      throw error;
    }
  });
}
