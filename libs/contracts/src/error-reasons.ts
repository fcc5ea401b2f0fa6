/**
 * NotFound errors that callers tell apart, by `details.reason`. An error code of their own would reach a peer of the
 * previous release as `Internal`.
 */
import { DrvsError } from './errors.js';
import { type Localizable, msg } from './localizable/index.js';

export const UNKNOWN_METHOD = { reason: 'unknown-method' } as const;
const UNKNOWN_PROCESS = { reason: 'unknown-process' } as const;

export const unknownMethod = (message: Localizable): DrvsError =>
  new DrvsError('NotFound', message, { details: UNKNOWN_METHOD });

export const unknownProcess = (pid: number, hint: Localizable): DrvsError =>
  new DrvsError('NotFound', msg`the DRVM has no process ${pid}`, { hint, details: UNKNOWN_PROCESS });

/** Whether the peer lacks the method that was called. */
export const isUnknownMethod = (error: unknown): boolean =>
  hasReason(error, UNKNOWN_METHOD.reason, /there is no call named|a container has no method/);

/** Whether a DRVM does not know a pid. An agent that lacks the container also responds with NotFound. */
export const isUnknownProcess = (error: unknown): boolean =>
  hasReason(error, UNKNOWN_PROCESS.reason, /the DRVM has no process \d/);

/** @param words of release 0.5.0, which sends no reason. They can go when a rolling upgrade no longer starts there. */
function hasReason(error: unknown, reason: string, words: RegExp): boolean {
  const { code, details, message } = DrvsError.from(error);
  return details ? details.reason === reason : code === 'NotFound' && words.test(message);
}
