import { afterAll, beforeAll, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { InputError, parseEnd, parseInstant, parseStart } from './index.js';

const zone = process.env.TZ;
beforeAll(() => {
  process.env.TZ = 'Europe/Madrid';
});
afterAll(() => {
  if (zone === undefined) delete process.env.TZ;
  else process.env.TZ = zone;
});

test.each([
  '15/07/2027',
  '15.7.2027',
  '15-07-2027',
  '07/15/2027',
  '2027/07/15',
  '15 Jul 2027',
  '15-jul-2027',
  'July 15th, 2027',
  'jueves, 15 de julio de 2027',
  '2027-07-15 00:00',
  '14/07/2027 24:00',
])('%s is local midnight on 15 July', (text) =>
  expect(parseInstant(text)).toEqual(new Date('2027-07-15T00:00+02:00')),
);

const BUENOS_AIRES = 'America/Argentina/Buenos_Aires';

test.each([
  ['2027-01-14', undefined, '2027-01-14T00:00+01:00', '2027-01-14T23:59:59.999+01:00'],
  ['2027-01-14', BUENOS_AIRES, '2027-01-14T00:00-03:00', '2027-01-14T23:59:59.999-03:00'],
  ['14/01/2027', 'UTC', '2027-01-14T00:00Z', '2027-01-14T23:59:59.999Z'],
  ['14 Jan 2027 UTC', BUENOS_AIRES, '2027-01-14T00:00Z', '2027-01-14T23:59:59.999Z'],
  ['2027-01-14 08:00', BUENOS_AIRES, '2027-01-14T08:00-03:00', '2027-01-14T08:00-03:00'],
  ['2027-12', 'Asia/Kolkata', '2027-12-01T00:00+05:30', '2027-12-31T23:59:59.999+05:30'],
  // Days of 25 hours, and one without a midnight.
  ['2027-10-31', undefined, '2027-10-31T00:00+02:00', '2027-10-31T23:59:59.999+01:00'],
  ['2025-04-05', 'America/Santiago', '2025-04-05T00:00-03:00', '2025-04-05T23:59:59.999-04:00'],
  ['2025-09-07', 'America/Santiago', '2025-09-07T01:00-03:00', '2025-09-07T23:59:59.999-03:00'],
])('%s in the zone %s starts at %s and ends at %s', (text, zone, start, end) =>
  expect([parseStart(text, zone), parseEnd(text, zone)]).toEqual([new Date(start), new Date(end)]),
);

test.each([
  ['07/07/2027', '2027-07-07T00:00+02:00'],
  ['29/02/2028 8:30', '2028-02-29T08:30+01:00'],
  ['15/07/2027 12:05 a. m.', '2027-07-15T00:05+02:00'],
  ['15 de julio de 2027 a las 20:00 UTC-3', '2027-07-15T20:00-03:00'],
])('%s is %s', (text, iso) => expect(parseInstant(text)).toEqual(new Date(iso)));

test.each([
  '2027',
  '2027-07',
  '2027-07-15',
  '2027-7-5',
  '2027-07-15T08:00',
  '2027-07-15 08:00:00',
  '2027-07-15T08:00:00.123456Z',
  '2027-07-15T08:00:00-03:00',
  '2027-07-15T08:00:00+0530',
  '2027-07-15 08:00:00+00',
  'July 2027',
  'Jul 15 2027 UTC',
  '7/15/2027, 8:00:00 PM',
  'Thu, 15 Jul 2027 08:00:00 GMT',
  'Thu Jul 15 08:00:00 EDT 2027',
  'Thu Jul 15 08:00:00 -03 2027',
  'Thu Jul 15 2027 08:00:00 GMT-0300 (Argentina Standard Time)',
])('%s, which the first release read rightly with Date.parse, means the same', (text) =>
  expect(parseInstant(text).toISOString()).toBe(new Date(text).toISOString()),
);

test('a day and month that can be swapped are refused, with both readings', () => {
  expect(() => parseInstant('01/07/2027')).toThrow(
    expect.objectContaining({
      message: '"01/07/2027" is ambiguous: it can mean 1 July or 7 January',
      hint: 'Write 2027-07-01 or 2027-01-07.',
    }),
  );
});

test.each([
  ['15/07/27', 'AmbiguousTime'],
  ['2027-10-31 02:30', 'AmbiguousTime'],
  ['2027-03-28 02:30', 'ImpossibleTime'],
  ['2027-02-30', 'ImpossibleTime'],
  ['29/02/2027', 'ImpossibleTime'],
  ['2027-13-01', 'ImpossibleTime'],
  ['31/04/2027', 'ImpossibleTime'],
  ['2027-07-15 25:00', 'ImpossibleTime'],
  ['2027-07-15 13:00 pm', 'ImpossibleTime'],
  ['', 'NotATime'],
  ['7', 'NotATime'],
  ['15/07', 'NotATime'],
  ['08:00', 'NotATime'],
  ['room 1', 'NotATime'],
  ['46583', 'NotATime'],
  ['2027-07-15 08:00 CEST', 'NotATime'],
])('"%s" is refused as %s', (text, fault) =>
  expect(() => parseInstant(text)).toThrow(expect.objectContaining({ fault })),
);

test('every instant is read back from its ISO and HTTP forms', async () => {
  const dates = fc.date({ min: new Date('1000-01-01'), max: new Date('9999-12-31'), noInvalidDate: true });
  await fc.assert(
    fc.property(dates, (date) => {
      expect(parseInstant(date.toISOString())).toEqual(date);
      expect(parseInstant(date.toUTCString()).getTime()).toBe(date.getTime() - date.getUTCMilliseconds());
    }),
  );
});

test('any text gives an instant or an InputError', async () => {
  const piece = fc.constantFrom(
    ...'2027 0000 9999 0 07 12 31 24:00 8:30 - / . T Z +03 pm jul mar'.split(' '),
    ' ',
  );
  await fc.assert(
    fc.property(fc.string({ unit: piece, maxLength: 9 }), (text) => {
      try {
        return Number.isFinite(parseInstant(text).getTime());
      } catch (error) {
        return error instanceof InputError;
      }
    }),
    { numRuns: 5_000 },
  );
});
