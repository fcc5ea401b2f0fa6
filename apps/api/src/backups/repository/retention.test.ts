import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { expiredBackups, lapsedBackups } from './retention.js';

const LEAST = { timeZone: 'UTC', keepLast: 1, keepDaily: 0, keepWeekly: 0, keepMonthly: 0 };
const at = (time: string, more = {}) => ({
  id: time,
  createdAt: new Date(time).toISOString(),
  drvmId: 'a',
  state: 'verified',
  isScheduled: true,
  isForeign: false,
  ...more,
});

describe('Retention', () => {
  it('keeps the last backup of each day, week and month', () => {
    const days = Array.from({ length: 70 }, (_, day) =>
      new Date(Date.UTC(2026, 0, 1 + day)).toISOString().slice(0, 10),
    );
    const expired = expiredBackups(
      days.map((day) => at(day)),
      { ...LEAST, keepDaily: 2, keepWeekly: 3, keepMonthly: 3 },
    );
    expect(days.filter((day) => !expired.includes(day))).toEqual([
      '2026-01-31',
      '2026-02-28',
      '2026-03-01',
      '2026-03-08',
      '2026-03-10',
      '2026-03-11',
    ]);
  });

  it('removes a backup that is kept for a time only after that time', () => {
    const keptUntil = '2026-06-01T00:00:00.000Z';
    const backups = [
      at('2026-05-01', { isScheduled: false, keptUntil }),
      at('2026-05-02', { isScheduled: false, keptUntil, isForeign: true }),
      at('2026-05-03', { isScheduled: false }),
      at('2026-05-04'),
    ];
    expect(expiredBackups(backups, LEAST)).toEqual([]);
    expect(lapsedBackups(backups, new Date('2026-05-31T23:59Z'))).toEqual([]);
    expect(lapsedBackups(backups, new Date(keptUntil))).toEqual(['2026-05-01']);
  });

  it('counts days in the time zone of the schedule', () => {
    const backups = [at('2026-05-02T01:00Z'), at('2026-05-02T12:00Z')];
    expect(expiredBackups(backups, { ...LEAST, keepDaily: 2 })).toEqual(['2026-05-02T01:00Z']);
    expect(
      expiredBackups(backups, { ...LEAST, keepDaily: 2, timeZone: 'America/Argentina/Buenos_Aires' }),
    ).toEqual([]);
  });

  it('removes only its own scheduled backups, and only when a newer verified one stays', async () => {
    const kind = fc.record({
      drvmId: fc.constantFrom('a', 'b', null),
      state: fc.constantFrom('verified', 'unverified', 'damaged'),
      isScheduled: fc.constantFrom(true, true, false),
      isForeign: fc.constantFrom(false, false, true),
    });
    await fc.assert(
      fc.property(fc.array(kind, { maxLength: 40, size: 'max' }), (kinds) => {
        const backups = kinds.map((more, index) => at(`${2000 + index}-01-01`, more));
        const expired = expiredBackups(backups, LEAST);
        const kept = backups.filter(({ id, state }) => !expired.includes(id) && state === 'verified');
        for (const gone of backups.filter(({ id }) => expired.includes(id))) {
          expect(gone).toMatchObject({ isScheduled: true, isForeign: false });
          expect(kept.some(({ drvmId, id }) => drvmId === gone.drvmId && id > gone.id)).toBe(true);
        }
      }),
    );
  });
});
