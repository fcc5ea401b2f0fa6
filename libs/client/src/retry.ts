/**
 * When a request that failed is sent again. An API that restarts comes back; a node behind it may; a refusal stays what
 * it is. Changes carry an Idempotency-Key, so that sending one again does not make it twice.
 */
import {
  DrvsError,
  IDEMPOTENCY_KEY_HELD_MS,
  isInconclusive,
  isOutcomeUnknown,
  OUTCOME_UNKNOWN,
} from '@drvs/contracts';

export interface RetryLimits {
  /** How long a first request is retried without a response: an API that restarts needs about ten seconds. */
  firstMs: number;
  /** Applies once the API has responded: it is known to exist, and expected to come back. */
  laterMs: number;
  /** Agents need some seconds to find an API again that was restarted; a node that is down is said to be so after that. */
  nodeMs: number;
  /** Ends before the API frees the key of a change whose response it lost: that change may have been made. */
  underWayMs: number;
  /** After this long, `onSilence` is called. */
  tellAfterMs: number;
  firstPauseMs: number;
  longestPauseMs: number;
}

export const RETRY_LIMITS: RetryLimits = {
  firstMs: 15_000,
  laterMs: 60_000,
  nodeMs: 10_000,
  underWayMs: IDEMPOTENCY_KEY_HELD_MS - 30_000,
  tellAfterMs: 1_000,
  firstPauseMs: 100,
  longestPauseMs: 2_000,
};

/** How long something that follows (an operation, events) waits for the API to come back. */
export const FOLLOW_RETRY_MS = 10 * 60_000;

export interface RetryOptions {
  signal?: AbortSignal;
  /** How long to retry without a response; 0 disables retries. */
  retryMs?: number;
  /** It submits a job or starts a program. Once it may have been accepted, it is repeated until its outcome is known. */
  isSubmission?: boolean;
}

/** Retries the requests of one client, which share the knowledge of whether the API has ever responded. */
export class Retries {
  #hasResponded = false;

  /**
   * @param onSilence called after a second that a request waits for an API that does not respond, and with null when it does
   *   again or is given up
   */
  constructor(
    private readonly onSilence: (isSilent: true | null) => void = () => undefined,
    private readonly limits: RetryLimits = RETRY_LIMITS,
  ) {}

  /**
   * Attempts until one succeeds or it is of no use.
   * @throws what the last attempt threw
   */
  async run<T>(attempt: () => Promise<T>, { signal, retryMs, isSubmission }: RetryOptions = {}): Promise<T> {
    const { tellAfterMs, firstPauseMs, longestPauseMs } = this.limits;
    const began = performance.now();
    let isReported = false;
    let isInDoubt = false;
    const endSilence = (): void => {
      if (isReported) this.onSilence(null);
    };
    for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(pauseMs * 2, longestPauseMs)) {
      try {
        const result = await attempt();
        this.#hasResponded = true;
        endSilence();
        return result;
      } catch (error) {
        signal?.throwIfAborted();
        isInDoubt ||= isSubmission === true && mayHaveArrived(error);
        const staysInDoubt = isInDoubt && (isPassing(error) || isInconclusive(error));
        const patienceMs =
          retryMs === 0 ? 0 : staysInDoubt ? (retryMs ?? FOLLOW_RETRY_MS) : this.#patienceMs(error, retryMs);
        if (performance.now() + pauseMs > began + patienceMs) {
          endSilence();
          throw isInDoubt && !isVerdict(error) ? outcomeUnknown(error as Error) : error;
        }
        if (performance.now() - began > tellAfterMs) {
          isReported = true;
          this.onSilence(true);
        }
        await sleep(pauseMs, signal);
      }
    }
  }

  /** How long this failure may be retried; 0 if the response would be the same. */
  #patienceMs(error: unknown, wanted: number | undefined): number {
    const { firstMs, laterMs, nodeMs, underWayMs } = this.limits;
    if (isPassing(error)) return wanted ?? (this.#hasResponded ? laterMs : firstMs);
    if (isNodeAway(error)) return nodeMs;
    if (!(error instanceof DrvsError) || typeof error.details?.retryAfterSeconds !== 'number') return 0;
    // The database is unavailable. An operation continues when it returns, so whoever follows one must not give up.
    if (error.code === 'Timeout') return wanted ?? 0;
    return error.code === 'OperationUnderWay' ? underWayMs : 0;
  }
}

export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const onAbort = (): void => {
      clearTimeout(timer);
      reject(signal?.reason);
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', onAbort);
      resolve();
    }, ms);
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

/** Nobody there, or there and not ready: worth another try. */
const PASSING_CODES = new Set([
  'ECONNREFUSED',
  'ECONNRESET',
  'EPIPE',
  'ETIMEDOUT',
  'EAI_AGAIN',
  'UND_ERR_SOCKET',
  'UND_ERR_CONNECT_TIMEOUT',
  'UND_ERR_HEADERS_TIMEOUT',
  'UND_ERR_CLOSED',
  'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH',
]);

/** What stands before the API (a proxy) says that it is not there now. */
export class NotReady extends Error {
  override readonly name = 'NotReady';
}

/** True for failures of the way to the API, which say nothing about what was asked. */
export function isPassing(error: unknown): boolean {
  if (error instanceof NotReady) return true;
  if (typeof error !== 'object' || error === null || error instanceof DrvsError) return false;
  // By their shape: an error of the network may be of another realm than this module.
  const { code, message, cause, errors } = error as NodeJS.ErrnoException & { errors?: unknown };
  if (code !== undefined && PASSING_CODES.has(code)) return true;
  if (/^(terminated|other side closed|aborted)$/.test(message)) return true;
  if (Array.isArray(errors) && errors.some(isPassing)) return true;
  return isPassing(cause);
}

/** Without a connection, nothing was sent. */
const NOT_CONNECTED = new Set(['ECONNREFUSED', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']);

function mayHaveArrived(error: unknown): boolean {
  if (!isPassing(error)) return isOutcomeUnknown(error);
  const { code, cause } = error as NodeJS.ErrnoException;
  return !NOT_CONNECTED.has(code ?? (cause as NodeJS.ErrnoException | undefined)?.code ?? '');
}

/** The request itself was refused. The API gives other errors, as for a stopped DRVM, without asking the DRVM for the key. */
const isVerdict = (error: unknown): boolean =>
  error instanceof DrvsError && (error.code === 'NotFound' || [400, 422].includes(error.status));

function outcomeUnknown(cause: Error): DrvsError {
  const message = isOutcomeUnknown(cause)
    ? cause.message
    : `it is not known whether the DRVM accepted the request: ${cause.message}`;
  return new DrvsError(cause instanceof DrvsError ? cause.code : 'Timeout', message, {
    hint: 'Before you repeat it, look for it in `drvs job list --all` or `drvs runs`.',
    details: OUTCOME_UNKNOWN,
    cause,
  });
}

/** The API is there, the node behind it is not (yet). */
export const isNodeAway = (error: unknown): boolean =>
  error instanceof DrvsError && (error.code === 'NodeUnreachable' || error.code === 'ContainerUnreachable');
