import { DrvsError, type ErrorCode } from './errors.js';

/** The API refuses the key of a change without a stored response for this long, and then makes the change again. */
export const IDEMPOTENCY_KEY_HELD_MS = 120_000;

/** The `details` of a failure after which the request may still have taken effect: it was sent, and no response came. */
export const OUTCOME_UNKNOWN = { isOutcomeUnknown: true } as const;

export const isOutcomeUnknown = (error: unknown): boolean =>
  error instanceof DrvsError && error.details?.isOutcomeUnknown === true;

const INCONCLUSIVE: readonly ErrorCode[] = [
  'NodeUnreachable',
  'ContainerUnreachable',
  'Timeout',
  'OperationUnderWay',
];

/** Whether a repeated request has failed without telling what became of the first one, and may be repeated again. */
export const isInconclusive = (error: unknown): boolean =>
  error instanceof DrvsError && INCONCLUSIVE.includes(error.code);
