import { type Localizable, msg, type PowerState, textFields } from '@drvs/contracts';

/**
 * The power of a node, written down once:
 *
 * ```
 *  on ──▶ powering-off ──▶ off ──▶ powering-on ──▶ joining ──▶ on
 *              │            └──────────(somebody switched it on by hand)──▶ joining
 *              ▼                          │            │
 *            failed ◀────────────────────┴────────────┘   may be asked again, either way
 *                         after QUARANTINE_AFTER times in a row ──▶ quarantined   until an operator releases it
 * ```
 *
 * `on` is reached only when the agent's channel is open, a heartbeat came over it, and it has reported its inventory: a
 * mains lamp is no computer. `off` is reached only when the driver reads it, or, with a driver that reads nothing, when
 * an agent that was asked to shut down has been silent for SILENT_FOR_MS.
 *
 * Time in a state counts only between two checks, and at most MAX_COUNTED_GAP_MS of each pause: a clock that jumps, or an
 * API that was away, neither fails a node nor waits for one without end.
 */
export interface PowerRecord {
  state: PowerState;
  sinceMs: number;
  lookedAtMs: number;
  /** What is left of the time for this try; null where nothing must end. */
  leftMs: number | null;
  /** Tries of what the state is about. */
  attempts: number;
  /** Times in a row that it failed to come back. */
  failures: number;
  reason: string;
  reasonText?: Localizable;
  /** It is off by its driver's word. */
  isReadOff?: boolean;
}

/** What is seen of the node at a check. */
export interface PowerSight {
  reading: 'on' | 'off' | 'unknown';
  /** A heartbeat came after the state began. */
  isHeard: boolean;
  /** For how long there was none. */
  silentMs: number;
  /** The agent has reported its inventory since the node was switched on. */
  hasInventory: boolean;
}

export type PowerAction =
  /** Let what runs there end, then off. */
  | 'ask-off'
  /** Off at once. */
  | 'cut'
  | 'switch-on'
  /** Off and on: it is on and does not come. */
  | 'cycle';

export interface PowerLimits {
  /** For the agent and the host to end by themselves. */
  gracefulMs: number;
  cutMs: number;
  /** From the switch to the first sign of life. */
  bootMs: number;
  /** From there to the agent's inventory. */
  joinMs: number;
  /** The driver can cut the power; one that only sends wake-up packets cannot. */
  canCut: boolean;
}

export interface PowerStep {
  record: PowerRecord;
  action: PowerAction | null;
  /** The state that was come to in this step; null when it is the same as before. */
  entered: PowerState | null;
}

export const MAX_COUNTED_GAP_MS = 30_000;
export const SILENT_FOR_MS = 16_000;
const MAX_CUTS = 2;
const MAX_SWITCH_ONS = 3;
export const QUARANTINE_AFTER = 2;

/** Whether a node is off by its driver's word, and not only silent after a shutdown. */
export const isReadOff = (power: { state: string; since: Date; readOffAt: Date | null } | null): boolean =>
  power?.state === 'off' && power.readOffAt?.getTime() === power.since.getTime();

/** Which request is taken in which state; any other is refused. A cancelled switch is asked for the other way. */
const MAY_GO_OFF: ReadonlySet<PowerState> = new Set(['on', 'failed', 'powering-on', 'joining']);
const MAY_GO_ON: ReadonlySet<PowerState> = new Set(['off', 'failed', 'powering-off']);

/** Null when it is so already, or on its way. @param reason who asked, and why */
export function askedOff(
  record: PowerRecord,
  reason: Localizable,
  nowMs: number,
): PowerRecord | null | 'refused' {
  if (record.state === 'off' || record.state === 'powering-off') return null;
  if (!MAY_GO_OFF.has(record.state)) return 'refused';
  return enter(record, 'powering-off', reason, nowMs);
}

export function askedOn(
  record: PowerRecord,
  reason: Localizable,
  nowMs: number,
): PowerRecord | null | 'refused' {
  if (record.state === 'on' || record.state === 'powering-on' || record.state === 'joining') return null;
  if (!MAY_GO_ON.has(record.state)) return 'refused';
  if (record.state !== 'powering-off') return enter(record, 'powering-on', reason, nowMs);
  // Nothing was done yet to switch it off.
  if (record.attempts === 0) return enter(record, 'on', reason, nowMs);
  return { ...enter(record, 'powering-on', reason, nowMs), leftMs: 0 };
}

/** An operator has inspected the node: it is in service again. */
export function released(
  record: PowerRecord,
  isHeard: boolean,
  reason: Localizable,
  nowMs: number,
): PowerRecord {
  const state =
    record.state === 'quarantined' || record.state === 'failed' ? (isHeard ? 'on' : 'off') : record.state;
  return { ...enter(record, state, reason, nowMs), failures: 0 };
}

function enter(record: PowerRecord, state: PowerState, reason: Localizable, nowMs: number): PowerRecord {
  return {
    ...record,
    state,
    sinceMs: nowMs,
    lookedAtMs: nowMs,
    leftMs: null,
    attempts: 0,
    isReadOff: undefined,
    ...textFields('reason', reason),
  };
}

/** Advances a node's state, and returns what to do. Pure: the same record and sight give the same step. */
export function advance(
  before: PowerRecord,
  sight: PowerSight,
  nowMs: number,
  limits: PowerLimits,
): PowerStep {
  const passedMs = Math.min(MAX_COUNTED_GAP_MS, Math.max(0, nowMs - before.lookedAtMs));
  const record: PowerRecord = {
    ...before,
    lookedAtMs: nowMs,
    leftMs: before.leftMs === null ? null : Math.max(0, before.leftMs - passedMs),
  };
  switch (record.state) {
    case 'powering-off':
      return advanceOff(record, sight, nowMs, limits);
    case 'powering-on':
      return advanceOn(record, sight, nowMs, limits);
    case 'joining':
      return advanceJoining(record, sight, nowMs, limits);
    case 'off':
      // Somebody pressed the button.
      if (sight.isHeard)
        return come(enter(record, 'joining', 'it was switched on by hand', nowMs), limits.joinMs, 1);
      return stay(record);
    case 'failed':
      if (sight.isHeard && sight.hasInventory) {
        return come(enter(record, 'on', 'it came back by itself', nowMs));
      }
      return stay(record);
    case 'on':
    case 'quarantined':
      return stay(record);
  }
}

function advanceOff(record: PowerRecord, sight: PowerSight, nowMs: number, limits: PowerLimits): PowerStep {
  if (sight.reading === 'off')
    return come({ ...enter(record, 'off', 'its driver reports that it is off', nowMs), isReadOff: true });
  const wasAsked = record.attempts > 0;
  if (wasAsked && sight.reading === 'unknown' && sight.silentMs >= SILENT_FOR_MS) {
    const reason = msg`it was asked to shut down and has been silent for ${Math.round(sight.silentMs / 1000)} s; its power state cannot be read`;
    return come(enter(record, 'off', reason, nowMs));
  }
  if (!wasAsked) return act(record, 'ask-off', limits.gracefulMs);
  if (record.leftMs !== null && record.leftMs > 0) return stay(record);
  if (limits.canCut && record.attempts <= MAX_CUTS) return act(record, 'cut', limits.cutMs);
  return fail(
    record,
    record.attempts === 1
      ? 'it did not power off after 1 attempt'
      : msg`it did not power off after ${record.attempts} attempts`,
    nowMs,
  );
}

function advanceOn(record: PowerRecord, sight: PowerSight, nowMs: number, limits: PowerLimits): PowerStep {
  const wasSwitched = record.attempts > 0;
  if (wasSwitched && sight.isHeard) {
    return come(
      enter(record, 'joining', 'its agent is sending heartbeats', nowMs),
      limits.joinMs,
      record.attempts,
    );
  }
  // On its way down nobody knows when it is: that is cut short, where it can be.
  const isGoingDown = record.leftMs === 0 && sight.reading === 'on' && limits.canCut;
  if (!wasSwitched) return act(record, isGoingDown ? 'cycle' : 'switch-on', limits.bootMs);
  if (record.leftMs !== null && record.leftMs > 0) return stay(record);
  if (record.attempts >= MAX_SWITCH_ONS) {
    return failToCome(record, msg`it was switched on ${record.attempts} times and sent no heartbeat`, nowMs);
  }
  // On and silent: it hangs.
  return act(record, sight.reading === 'on' && limits.canCut ? 'cycle' : 'switch-on', limits.bootMs);
}

function advanceJoining(
  record: PowerRecord,
  sight: PowerSight,
  nowMs: number,
  limits: PowerLimits,
): PowerStep {
  if (sight.isHeard && sight.hasInventory) {
    return come({
      ...enter(record, 'on', 'its agent is connected and has reported its inventory', nowMs),
      failures: 0,
    });
  }
  if (record.leftMs !== null && record.leftMs > 0) return stay(record);
  if (record.attempts >= MAX_SWITCH_ONS) {
    return failToCome(
      record,
      msg`it sent a heartbeat but did not join within ${limits.joinMs / 1000} s`,
      nowMs,
    );
  }
  const again = { ...enter(record, 'powering-on', 'it did not join', nowMs), attempts: record.attempts };
  return { ...act(again, limits.canCut ? 'cycle' : 'switch-on', limits.bootMs), entered: 'powering-on' };
}

const stay = (record: PowerRecord): PowerStep => ({ record, action: null, entered: null });

const act = (record: PowerRecord, action: PowerAction, leftMs: number): PowerStep => ({
  record: { ...record, attempts: record.attempts + 1, leftMs },
  action,
  entered: null,
});

const come = (record: PowerRecord, leftMs: number | null = null, attempts = 0): PowerStep => ({
  record: { ...record, leftMs, attempts },
  action: null,
  entered: record.state,
});

const fail = (record: PowerRecord, reason: Localizable, nowMs: number): PowerStep =>
  come(enter(record, 'failed', reason, nowMs));

function failToCome(record: PowerRecord, reason: Localizable, nowMs: number): PowerStep {
  const failures = record.failures + 1;
  const state = failures >= QUARANTINE_AFTER ? 'quarantined' : 'failed';
  return come({ ...enter(record, state, reason, nowMs), failures });
}

/**
 * An action that failed counts as a try whose time is over. Where nothing can cut the power, a shutdown that could not
 * be asked for is the end: the silence of a node that was not asked to shut down proves nothing.
 */
export function actionFailed(
  record: PowerRecord,
  action: PowerAction,
  why: string,
  limits: PowerLimits,
  nowMs: number,
): PowerRecord {
  if (action === 'ask-off' && !limits.canCut) return fail(record, why, nowMs).record;
  return { ...record, leftMs: 0, ...textFields('reason', why) };
}
