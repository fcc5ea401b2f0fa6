/** What the kinds that can be suspended have in common: which requests an image survives, and their messages. */
import { DrvsError, hasTag, msg, type ResumeRefusal } from '@drvs/contracts';
import type { DrvmMethod } from './methods.js';

/** Nodes do not all boot at once. The programs of one that is still absent then resume on the others. */
export const AWAIT_NODES_MS = 30_000;
export const RESUME_RETRY_MS = 5_000;
export const RESUMING = 'its programs are being resumed';
export const RESTORED = 'its files are being restored from a backup';

export const suspendedError = (drvm: string): DrvsError =>
  new DrvsError('StateConflict', msg`${drvm} is suspended`, {
    hint: msg`Resume it with \`drvs drvm resume ${drvm}\`.`,
    details: { reason: 'suspended' },
  });

/**
 * For a request that comes while an image waits.
 * @returns whether the image must be discarded first. @throws DrvsError when the request is refused
 */
export function discardsImage(
  method: DrvmMethod,
  drvm: string,
  isStorageOnly: boolean,
  refusal: ResumeRefusal | null,
): boolean {
  if (hasTag(method, 'keepsFiles')) return false;
  if (!isStorageOnly) {
    if (refusal !== null)
      throw new DrvsError(refusal.code as DrvsError['code'], refusal.message, { hint: refusal.hint });
    throw new DrvsError('OperationUnderWay', msg`${drvm} is resuming its programs`, {
      hint: 'Try again in a moment.',
    });
  }
  if (hasTag(method, 'listsTasks')) return false;
  if (method === 'archive.beginImport') return true;
  throw suspendedError(drvm);
}

export function refusalOf(drvm: string, { code, texts }: DrvsError): ResumeRefusal {
  const message = msg`${drvm} cannot resume: ${texts.message}`;
  const hint = msg`${texts.hint ?? 'Try again.'} Its programs are kept; \`drvs drvm stop ${drvm}\` ends them.`;
  return { code, message: String(message), hint: String(hint), texts: { message, hint } };
}

/** Gives `work` a signal that aborts at the deadline or with `closed`, and says in its error that the DRVM is not suspended. */
export async function suspendWithin<T>(
  drvm: string,
  timeoutMs: number,
  closed: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const overdue = new AbortController();
  const late = new DrvsError('Timeout', msg`it was not saved within ${Math.ceil(timeoutMs / 1000)} s`, {
    hint: 'Try again when the DRVM is less busy, or stop it instead.',
  });
  using _ = setTimeout(() => overdue.abort(late), timeoutMs);
  const signal = AbortSignal.any([overdue.signal, closed]);
  try {
    return await work(signal);
  } catch (cause) {
    const {
      code,
      texts: { message, hint },
    } = DrvsError.from(signal.aborted ? signal.reason : cause);
    throw new DrvsError(code, msg`${drvm} cannot be suspended: ${message}`, { hint, cause });
  }
}
