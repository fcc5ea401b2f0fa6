/** The id under which all parts log one request. Clients choose it, so it is untrusted wherever it arrives. */
export const REQUEST_ID_HEADER = 'x-request-id';

/** Fits a UUID and the ids of common proxies, and nothing that a log or a terminal would interpret. */
export const parseRequestId = (value: unknown): string | undefined =>
  typeof value === 'string' && /^\w[\w.-]{7,63}$/.test(value) ? value : undefined;

/** Calls that change nothing, or that come once for each keystroke or piece of a file. */
const ROUTINE =
  /\.(list\w*|status|describe|wait|output|attach|input|resize|usage|stat|read|write|upload|answer|witness)$/;

/** What both ends log of a call to an agent. The other parameters may hold secrets. */
export function describeCall(
  called: string,
  params: unknown,
  requestId: string | undefined,
): { level: 'debug' | 'info'; method: string; drvmId: unknown } {
  const { drvmId, method: inner } = (params ?? {}) as { drvmId?: unknown; method?: unknown };
  const method = called === 'container.call' ? String(inner) : called;
  return { level: requestId === undefined || ROUTINE.test(method) ? 'debug' : 'info', method, drvmId };
}
