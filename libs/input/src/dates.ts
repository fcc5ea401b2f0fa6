/** `Date.parse` guesses the month first and rolls 30 February over into March; this refuses both. */

import { type Localizable, msg } from '@drvs/contracts/localizable';
import { InputError, MAX_VALUE_LENGTH, quoted } from './input-error.js';
import { plain } from './spelling.js';

type Day = [year: number, month: number | undefined, day: number | undefined];
interface Clock {
  sinceMidnightMs: number;
  /** East of UTC; null for local time. */
  offsetMs: number | null;
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const HINT = 'Write a date such as 2027-07-15, or a time such as 2027-07-15T08:00:00-03:00.';

const MONTHS = [
  'january enero',
  'february febrero',
  'march marzo',
  'april abril',
  'may mayo',
  'june junio',
  'july julio',
  'august agosto',
  'september septiembre setiembre',
  'october octubre',
  'november noviembre',
  'december diciembre',
].map((names) => names.split(' '));
const WEEKDAY =
  /^(?:(?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun)(?:day)?|lunes|martes|miercoles|jueves|viernes|sabado|domingo)\b/;
/** The zone names of RFC 5322, in hours. */
const ZONES: Readonly<Record<string, number>> = {
  est: -5,
  edt: -4,
  cst: -6,
  cdt: -5,
  mst: -7,
  mdt: -6,
  pst: -8,
  pdt: -7,
};
const CLOCK = new RegExp(
  String.raw`(?:(?<=\d)t| |^)(?<hour>\d{1,2}):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?` +
    String.raw`(?: ?(?<half>[ap])\.? ?m\.?)?(?: ?(?<zone>z|utc?|gmt|[ecmp][sd]t))?` +
    String.raw`(?: ?(?<sign>[+-])(?<hours>\d{1,2}?)(?::?(?<minutes>\d\d))?)?(?= |$)`,
);

const refused = (
  fault: InputError['fault'],
  text: string,
  why: Localizable,
  hint: Localizable = HINT,
): InputError => new InputError(fault, msg`${quoted(text)} ${why}`, hint);

/**
 * The instant that a date or time names. Without a zone it is in the local time of this process, and a date is its
 * midnight. An ISO date without a time is the exception: it is midnight UTC, as in ECMAScript.
 * @throws InputError
 */
export const parseInstant = (text: string): Date => parseTime(text, 'instant');

/** As `parseInstant`, but every date is the beginning of the local day. @param zone the local one, if not this process's */
export const parseStart = (text: string, zone?: string): Date => parseTime(text, 'start', zone);

/** As `parseStart`, but a date, a month or a year is its last millisecond, so that a deadline includes all of it. */
export const parseEnd = (text: string, zone?: string): Date => parseTime(text, 'end', zone);

/** A date has a year and a separator, or slashes, which no duration has. */
export const looksLikeDate = (text: string): boolean => /\d{4}[-/.]\d|[-/., ]\d{4}\b|\d\/\d/.test(text);

function parseTime(text: string, role: 'instant' | 'start' | 'end', zone?: string): Date {
  if (text.length > MAX_VALUE_LENGTH) throw refused('NotATime', text, 'is not a date or time');
  const words = plain(text)
    .toLowerCase()
    .replace(/ \([^()]*\)$/, '');
  const time = CLOCK.exec(words)?.groups;
  const date = words.replace(CLOCK, ' ');
  const utc =
    time === undefined &&
    (/ (utc|gmt)$/.test(date) || (role === 'instant' && /^\d{4}(-\d\d){0,2}$/.test(date)));
  const [year, month, day] = dayOf(date.replace(utc ? / (utc|gmt)$/ : /$/, ''), text);
  const midnight = new Date(new Date(0).setUTCFullYear(year, (month ?? 1) - 1, day ?? 1));
  if (midnight.getUTCMonth() !== (month ?? 1) - 1 || midnight.getUTCDate() !== (day ?? 1))
    throw refused('ImpossibleTime', text, 'is not a day of the calendar', 'Check the day and the month.');
  if (time === undefined) {
    const beginningOf = (wallMs: number): number => (utc ? wallMs : firstLocalTime(wallMs, zone));
    if (role !== 'end') return new Date(beginningOf(midnight.getTime()));
    const next =
      day === undefined ? new Date(0).setUTCFullYear(year, month ?? 12, 1) : midnight.getTime() + DAY_MS;
    return new Date(beginningOf(next) - 1);
  }
  const { sinceMidnightMs, offsetMs } = clockOf(time, text);
  const wallMs = midnight.getTime() + sinceMidnightMs;
  return offsetMs === null ? onlyLocalTime(wallMs, text, zone) : new Date(wallMs - offsetMs);
}

function dayOf(date: string, text: string): Day {
  const parts = date
    .replace(WEEKDAY, '')
    .replace(/(?<=\d)(st|nd|rd|th)\b|\b(del?|of|at|a las)\b/g, '')
    .split(/[ ,./-]+/)
    .filter((part) => part !== '');
  const isYear = (part = ''): boolean => /^\d{4}$/.test(part);
  const isShort = (part: string): boolean => /^\d{1,2}$/.test(part);
  const year = Number(parts.find(isYear));
  const small = parts.filter(isShort).map(Number);
  const named = parts.map(monthNamed).find((month) => month > 0);
  const known = small.length + (named === undefined ? 0 : 1);
  if (parts.length === 3 && known === 3)
    throw refused('AmbiguousTime', text, 'is ambiguous: its year has two digits');
  if (Number.isNaN(year) || known > 2 || parts.length !== known + 1)
    throw refused('NotATime', text, 'is not a date or time');
  if (named !== undefined) return [year, named, small[0]];
  if (isYear(parts[0])) return [year, small[0], small[1]];
  const [first = 1, second = 1] = small;
  if (parts.length !== 3 || !isYear(parts[2])) throw refused('NotATime', text, 'is not a date or time');
  if (first > 12 || first === second) return [year, second, first];
  if (second > 12 || first === 0 || second === 0) return [year, first, second];
  const two = (value: number): string => String(value).padStart(2, '0');
  const inWords = (day: number, month: number): string =>
    `${day} ${MONTHS[month - 1]![0]!.replace(/^./, (letter) => letter.toUpperCase())}`;
  throw refused(
    'AmbiguousTime',
    text,
    msg`is ambiguous: it can mean ${inWords(first, second)} or ${inWords(second, first)}`,
    msg`Write ${year}-${two(second)}-${two(first)} or ${year}-${two(first)}-${two(second)}.`,
  );
}

/** 1 to 12 for a month's name or its first three or more letters, otherwise 0. */
const monthNamed = (word: string): number =>
  word.length < 3 ? 0 : MONTHS.findIndex((names) => names.some((name) => name.startsWith(word))) + 1;

function clockOf(time: Record<string, string | undefined>, text: string): Clock {
  const { half, zone, sign, fraction = '' } = time;
  const field = (name: string): number => Number(time[name] ?? 0);
  const hour = half === undefined ? field('hour') : (field('hour') % 12) + (half === 'p' ? 12 : 0);
  const sinceMidnightMs =
    hour * HOUR_MS +
    field('minute') * MINUTE_MS +
    field('second') * 1_000 +
    Number(fraction.padEnd(3, '0').slice(0, 3));
  const isValid =
    sinceMidnightMs <= DAY_MS &&
    (half === undefined || field('hour') <= 12) &&
    field('hours') < 24 &&
    ['minute', 'second', 'minutes'].every((name) => field(name) < 60);
  if (!isValid) throw refused('ImpossibleTime', text, 'is not a time of day');
  if (sign === undefined)
    return { sinceMidnightMs, offsetMs: zone === undefined ? null : (ZONES[zone] ?? 0) * HOUR_MS };
  const offsetMs = field('hours') * HOUR_MS + field('minutes') * MINUTE_MS;
  return { sinceMidnightMs, offsetMs: sign === '-' ? -offsetMs : offsetMs };
}

/** East of UTC. */
function offsetAt(ms: number, timeZone?: string): number {
  if (timeZone === undefined) return -new Date(ms).getTimezoneOffset() * MINUTE_MS;
  const shown = new Date(ms).toLocaleString('en', { timeZone, timeZoneName: 'longOffset' });
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(shown) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS);
}

/**
 * When the clocks change, a local time occurs twice or not at all.
 * @param wallMs what the local clock shows, counted as if it were UTC
 */
function offsetsOf(wallMs: number, zone?: string): number[] {
  const offsets = new Set([offsetAt(wallMs - DAY_MS, zone), offsetAt(wallMs + DAY_MS, zone)]);
  return [...offsets].filter((offset) => offsetAt(wallMs - offset, zone) === offset);
}

/** A skipped time is the moment at which the clocks change. */
const firstLocalTime = (wallMs: number, zone?: string): number =>
  wallMs - (offsetsOf(wallMs, zone)[0] ?? offsetAt(wallMs - DAY_MS, zone));

function onlyLocalTime(wallMs: number, text: string, zone?: string): Date {
  const fitting = offsetsOf(wallMs, zone);
  const hint = 'Add its offset from UTC, such as +01:00.';
  if (fitting.length === 0) throw refused('ImpossibleTime', text, 'is skipped when the clocks change', hint);
  if (fitting.length > 1) throw refused('AmbiguousTime', text, 'occurs twice when the clocks change', hint);
  return new Date(wallMs - fitting[0]!);
}
