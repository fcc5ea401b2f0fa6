/** The id under which all parts log one request. Clients choose it, so it is untrusted wherever it arrives. */
export const REQUEST_ID_HEADER = 'x-request-id';

/** Fits a UUID and the ids of common proxies, and nothing that a log or a terminal would interpret. */
export const parseRequestId = (value: unknown): string | undefined =>
  typeof value === 'string' && /^\w[\w.-]{7,63}$/.test(value) ? value : undefined;
