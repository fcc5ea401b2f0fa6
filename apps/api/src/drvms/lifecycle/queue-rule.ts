/**
 * What becomes of a waiting request that did not fit when it was checked. Two things must not happen: that a large
 * request which cannot be met yet keeps all later ones out, and that small ones which come after it take every bit of
 * room before enough has gathered for it.
 *
 * - A request that does not fit is passed over, and checked again after a pause that doubles each time, up to MAX_BACK_OFF_MS;
 *   a change of the ledger ends the pause, since only then can the result differ.
 * - One that was passed over MAX_PASSED_OVER times blocks the queue for HOLD_MS: what comes after it in the fair order waits,
 *   so that released resources accumulate for it. If that was not enough, it waits its turn again, and the others go on.
 */
export interface WaitingTurn {
  attempts: number;
  passedOver: number;
  nextCheckAtMs: number;
  holdUntilMs: number | null;
}

export const MAX_PASSED_OVER = 5;
export const HOLD_MS = 5 * 60_000;
const MIN_BACK_OFF_MS = 2_000;
const MAX_BACK_OFF_MS = 5 * 60_000;

export function isHolding({ holdUntilMs }: WaitingTurn, nowMs: number): boolean {
  return holdUntilMs !== null && nowMs < holdUntilMs;
}

/** Whether it is checked in this pass. */
export function isDue(turn: WaitingTurn, nowMs: number, hasLedgerChanged: boolean): boolean {
  return hasLedgerChanged || isHolding(turn, nowMs) || nowMs >= turn.nextCheckAtMs;
}

/** It did not fit. @param letIn how many that come after it were admitted since its last check */
export function afterRefusal(turn: WaitingTurn, letIn: number, nowMs: number): WaitingTurn {
  const attempts = turn.attempts + 1;
  const pause = Math.min(MAX_BACK_OFF_MS, MIN_BACK_OFF_MS * 2 ** Math.min(attempts - 1, 20));
  const base = { attempts, nextCheckAtMs: nowMs + pause };
  if (isHolding(turn, nowMs)) return { ...base, passedOver: turn.passedOver, holdUntilMs: turn.holdUntilMs };
  // The hold has run out without success: from the beginning.
  const passedOver = (turn.holdUntilMs === null ? turn.passedOver : 0) + letIn;
  return { ...base, passedOver, holdUntilMs: passedOver >= MAX_PASSED_OVER ? nowMs + HOLD_MS : null };
}
