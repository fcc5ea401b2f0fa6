/** Decides when a student's DRVM that has no room of its own must leave the loan of a class that has ended. */

/** Longer than the two minutes after which JupyterLab saves a notebook. */
const QUIET_MS = 5 * 60_000;
/** The queue's saved jobs wait this long at most for students who keep working. */
const MAX_OVERTIME_MS = 15 * 60_000;

export interface Borrower {
  /** When somebody last used the DRVM. */
  readonly activeAt: Date | null;
  readonly canSuspend: boolean;
  readonly hasPrograms: boolean;
}

/** @param endedAt the class's end; null if the room is needed at once */
export function dismissalOf(
  { activeAt, canSuspend, hasPrograms }: Borrower,
  endedAt: Date | null,
  now: number,
): 'suspend' | 'stop' | 'wait' {
  const isInUse = activeAt !== null && now < activeAt.getTime() + QUIET_MS;
  if (isInUse && endedAt !== null && now < endedAt.getTime() + MAX_OVERTIME_MS) return 'wait';
  if (canSuspend) return 'suspend';
  return hasPrograms ? 'wait' : 'stop';
}
