import { DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { normalizedCrontab, readCrontab } from './crontab-file.js';
import { nextStartOf } from './recurrence.js';

const read = (text) => readCrontab(normalizedCrontab(text), 'UTC', Date.UTC(2027, 0, 1));

test('a file from Windows gives options, variables and time zones to the entries after them', () => {
  const lines = [
    '\ufeffDIR = "/data"',
    '#SCRON -t 5',
    '# note',
    `@fika $DIR/a \${DIR} $DIRT`,
    'CRON_TZ=Asia/Tokyo',
    ' 1-5,30\t8-17/2 * * wed  b  X=1',
  ];
  expect(read(lines.join('\r\n'))).toEqual([
    {
      lines: [2, 4],
      directives: [' -t 5'],
      schedule: '0 15 * * *',
      timeZone: 'UTC',
      command: '/data/a /data $DIRT',
    },
    {
      lines: [6],
      directives: [],
      schedule: '1-5,30 8-17/2 * * wed',
      timeZone: 'Asia/Tokyo',
      command: 'b  X=1',
    },
  ]);
});

test.each([
  ['\n* * * * ./a', 'line 2 of the crontab: expected five time fields'],
  ['@reboot a', 'expected five time fields'],
  ['61 * * * * a', 'is not a valid cron expression'],
  ['0 0 30 2 * a', 'never comes'],
  ['CRON_TZ=Mars/Olympus', 'there is no time zone'],
  ['@daily a\n'.repeat(101), 'at most 100 entries'],
  [`A=${'x'.repeat(9_000)}\n@daily $A$A$A$A`, 'longer than 32 KiB'],
  ['@daily \0', 'UTF-8 text'],
])('bad crontab %# is refused with its cause', (text, cause) => {
  expect(() => read(text)).toThrow(cause);
});

test.each([
  ['a skipped time runs when the clock jumps', '30 2 * * *', '2027-03-28T00:10Z', '2027-03-28T01:00Z'],
  ['a repeated time runs the first time', '30 2 * * *', '2027-10-31T00:10Z', '2027-10-31T00:30Z'],
  ['a repeated time does not run again', '30 2 * * *', '2027-10-31T01:10Z', '2027-11-01T01:30Z'],
  ['an interval goes on in the repeated hour', '*/5 * * * *', '2027-10-31T01:01Z', '2027-10-31T01:05Z'],
])('when the clocks change, %s', (_, schedule, after, next) => {
  expect(nextStartOf({ cron: { schedule, timeZone: 'Europe/Madrid' } }, Date.parse(after))).toBe(
    Date.parse(next),
  );
});

test('any text is refused with a cause, or gives one-line commands that have a next time', async () => {
  const field = fc.constantFrom(
    '*',
    '*',
    '0',
    '5',
    '1-5',
    '*/7',
    '31',
    '*/0',
    '5-1',
    'mon',
    'L',
    '2,',
    '-',
    '99',
  );
  const entry = fc
    .tuple(fc.array(field, { minLength: 4, maxLength: 6 }), fc.string())
    .map((parts) => parts.flat().join(' '));
  const line = fc.oneof(
    entry,
    fc.string({ unit: 'binary' }),
    fc.constantFrom('#SCRON -t 1', 'A=$A', '@daily $A', '\r'),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(line, { maxLength: 3 }), async (lines) => {
      const entries = await Promise.try(read, lines.join('\n')).catch((error) => {
        expect(DrvsError.from(error).code).toBe('InvalidInput');
        return [];
      });
      for (const cron of entries) {
        expect(cron.command).not.toMatch(/[\r\n\0]/);
        expect(nextStartOf({ cron }, Date.UTC(2027, 0, 1))).toBeGreaterThan(Date.UTC(2027, 0, 1));
      }
    }),
    { numRuns: 500 },
  );
});
