import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  actionFailed,
  advance,
  askedOff,
  askedOn,
  MAX_COUNTED_GAP_MS,
  type PowerAction,
  type PowerLimits,
  type PowerRecord,
  type PowerSight,
  QUARANTINE_AFTER,
  released,
  SILENT_FOR_MS,
} from './power-state.js';

const LIMITS: PowerLimits = {
  gracefulMs: 60_000,
  cutMs: 30_000,
  bootMs: 90_000,
  joinMs: 60_000,
  canCut: true,
};
const DARK: PowerSight = { reading: 'off', isHeard: false, silentMs: 60_000, hasInventory: false };
const ALIVE: PowerSight = { reading: 'on', isHeard: true, silentMs: 0, hasInventory: true };
const MUTE: PowerSight = { reading: 'on', isHeard: false, silentMs: 60_000, hasInventory: false };

const at = (state: PowerRecord['state'], more: Partial<PowerRecord> = {}): PowerRecord => ({
  state,
  sinceMs: 0,
  lookedAtMs: 0,
  leftMs: null,
  attempts: 0,
  failures: 0,
  reason: '',
  ...more,
});

/** Advances every ten seconds until the state is another one, or a thousand times. */
function run(
  record: PowerRecord,
  sight: PowerSight,
  limits = LIMITS,
): { record: PowerRecord; actions: PowerAction[] } {
  const actions: PowerAction[] = [];
  const { state } = record;
  for (let round = 0, now = 0; round < 1_000 && record.state === state; round++, now += 10_000) {
    const step = advance(record, sight, now, limits);
    record = step.record;
    if (step.action) actions.push(step.action);
  }
  return { record, actions };
}

describe('switching off', () => {
  it('is taken back at once while nothing was done for it, and by switching on after', () => {
    const asked = askedOff(at('on'), 'anna', 0) as PowerRecord;
    expect(askedOn(asked, 'anna', 1)).toMatchObject({ state: 'on' });
    const { record } = advance(asked, ALIVE, 0, LIMITS);
    const back = askedOn(record, 'anna', 1) as PowerRecord;
    expect(back).toMatchObject({ state: 'powering-on', attempts: 0 });
    // It still responds, and will not for long.
    expect(advance(back, ALIVE, 2, LIMITS).action).toBe('cycle');
    expect(advance(back, ALIVE, 2, { ...LIMITS, canCut: false }).action).toBe('switch-on');
    expect(advance(back, DARK, 2, LIMITS).action).toBe('switch-on');
  });

  it('asks gently, and is done when the driver reads it', () => {
    const asked = askedOff(at('on'), 'anna', 0) as PowerRecord;
    const first = advance(asked, ALIVE, 0, LIMITS);
    expect(first.action).toBe('ask-off');
    const second = advance(first.record, DARK, 1_000, LIMITS);
    expect(second).toMatchObject({ entered: 'off', action: null, record: { state: 'off', leftMs: null } });
  });

  it('cuts the power of one that does not end by itself, and says so when that fails too', () => {
    const { record, actions } = run(askedOff(at('on'), 'anna', 0) as PowerRecord, ALIVE);
    expect(actions).toEqual(['ask-off', 'cut', 'cut']);
    expect(record).toMatchObject({ state: 'failed', reason: 'it did not power off after 3 attempts' });
  });

  it('takes the silence of one that was asked for off where nothing reads its power', () => {
    const blind = { ...LIMITS, canCut: false };
    const asked = advance(
      askedOff(at('on'), 'anna', 0) as PowerRecord,
      { ...MUTE, reading: 'unknown' },
      0,
      blind,
    );
    expect(asked.action).toBe('ask-off');
    const early = advance(
      asked.record,
      { ...MUTE, reading: 'unknown', silentMs: SILENT_FOR_MS - 1 },
      100,
      blind,
    );
    expect(early.entered).toBeNull();
    const late = advance(early.record, { ...MUTE, reading: 'unknown', silentMs: SILENT_FOR_MS }, 200, blind);
    expect(late.record).toMatchObject({ state: 'off' });
    expect(late.record.reason).toContain('its power state cannot be read');
  });

  it('never takes the silence of one that could not be asked for off', () => {
    const blind = { ...LIMITS, canCut: false };
    const { record } = advance(askedOff(at('on'), 'anna', 0) as PowerRecord, MUTE, 0, blind);
    const after = actionFailed(record, 'ask-off', 'its agent is away', blind, 10);
    expect(after).toMatchObject({ state: 'failed', reason: 'its agent is away' });
  });
});

describe('switching on', () => {
  it('is done only with heartbeat and inventory, not with the power', () => {
    let record = askedOn(at('off'), 'anna', 0) as PowerRecord;
    record = advance(record, DARK, 0, LIMITS).record;
    expect(advance(record, MUTE, 1_000, LIMITS)).toMatchObject({ action: null, entered: null });
    const heard = advance(record, { ...ALIVE, hasInventory: false }, 2_000, LIMITS);
    expect(heard).toMatchObject({ entered: 'joining', record: { state: 'joining' } });
    expect(advance(heard.record, { ...ALIVE, hasInventory: false }, 3_000, LIMITS).record.state).toBe(
      'joining',
    );
    expect(advance(heard.record, ALIVE, 4_000, LIMITS)).toMatchObject({
      entered: 'on',
      record: { failures: 0 },
    });
  });

  it('switches again what stays dark, cycles what hangs, and then gives up', () => {
    const asked = askedOn(at('off'), 'anna', 0) as PowerRecord;
    expect(run(asked, DARK).actions).toEqual(['switch-on', 'switch-on', 'switch-on']);
    expect(run(asked, MUTE)).toMatchObject({
      actions: ['switch-on', 'cycle', 'cycle'],
      record: { state: 'failed', failures: 1 },
    });
  });

  it(`quarantines one that failed ${QUARANTINE_AFTER} times in a row until it is released`, () => {
    let record = at('off');
    for (let time = 0; time < QUARANTINE_AFTER; time++)
      record = run(askedOn(record, 'x', 0) as PowerRecord, DARK).record;
    expect(record).toMatchObject({ state: 'quarantined', failures: QUARANTINE_AFTER });
    expect(askedOn(record, 'x', 0)).toBe('refused');
    expect(askedOff(record, 'x', 0)).toBe('refused');
    expect(released(record, false, 'released', 5)).toMatchObject({ state: 'off', failures: 0 });
    expect(released(record, true, 'released', 5)).toMatchObject({ state: 'on', failures: 0 });
  });

  it('begins again with one that is heard and never joins', () => {
    const { record } = advance(
      at('joining', { attempts: 1, leftMs: 10 }),
      { ...ALIVE, hasInventory: false },
      1_000,
      LIMITS,
    );
    expect(record).toMatchObject({ state: 'powering-on', attempts: 2 });
  });
});

describe('what happens without being asked for', () => {
  it('sees that somebody switched it on by hand', () => {
    expect(advance(at('off'), { ...ALIVE, hasInventory: false }, 9, LIMITS)).toMatchObject({
      entered: 'joining',
    });
    expect(advance(at('off'), MUTE, 9, LIMITS)).toMatchObject({ entered: null, action: null });
  });

  it('takes a failed one that came back, and counts its failures on until it was switched well', () => {
    expect(advance(at('failed', { failures: 1 }), ALIVE, 9, LIMITS).record).toMatchObject({
      state: 'on',
      failures: 1,
    });
  });

  it('leaves nodes that are on, off or quarantined alone', () => {
    for (const state of ['on', 'off', 'quarantined', 'failed'] as const) {
      expect(run(at(state), DARK)).toMatchObject({ actions: [], record: { state } });
    }
  });
});

describe('clocks that jump', () => {
  it('count for little when they jump ahead, and for nothing when they jump back', () => {
    const { record } = advance(askedOn(at('off'), 'x', 0) as PowerRecord, DARK, 0, LIMITS);
    const ahead = advance(record, DARK, 1e12, LIMITS);
    expect(ahead.record.leftMs).toBe(LIMITS.bootMs - MAX_COUNTED_GAP_MS);
    const back = advance(ahead.record, DARK, 5_000, LIMITS);
    expect(back.record).toMatchObject({ leftMs: LIMITS.bootMs - MAX_COUNTED_GAP_MS, state: 'powering-on' });
  });

  it('whatever is seen and whenever: each try is bounded, and the states are those of the table', async () => {
    const sight = fc.record({
      reading: fc.constantFrom('on' as const, 'off' as const, 'unknown' as const),
      isHeard: fc.boolean(),
      silentMs: fc.integer({ min: 0, max: 100_000 }),
      hasInventory: fc.boolean(),
    });
    const round = fc.record({
      sight,
      pauseMs: fc.integer({ min: -1e9, max: 1e9 }),
      ask: fc.constantFrom('on' as const, 'off' as const, null),
      fails: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(round, { maxLength: 60 }), fc.boolean(), (rounds, canCut) => {
        const limits = { ...LIMITS, canCut };
        let record = at('on');
        let now = 0;
        for (const { sight: seen, pauseMs, ask, fails } of rounds) {
          now += pauseMs;
          const asked = ask === null ? null : (ask === 'on' ? askedOn : askedOff)(record, 'x', now);
          if (asked !== null && asked !== 'refused') record = asked;
          const step = advance(record, seen, now, limits);
          record =
            step.action && fails ? actionFailed(step.record, step.action, 'no', limits, now) : step.record;
          if (step.action === 'cut' || step.action === 'cycle') expect(canCut).toBe(true);
          expect(record.attempts).toBeLessThanOrEqual(3);
          expect(record.leftMs === null || record.leftMs >= 0).toBe(true);
          if (record.leftMs !== null)
            expect(['powering-off', 'powering-on', 'joining']).toContain(record.state);
        }
      }),
    );
  });
});
