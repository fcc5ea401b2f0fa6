/** Instants in the form that SLURM_TIME_FORMAT asks for: `standard`, `relative`, or a format of strftime in the C locale. */
import { formatInstant } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';

const DAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
);
const two = (number: number): string => String(number).padStart(2, '0');
const dayOf = (date: Date): number =>
  Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000;

const CONVERSIONS: Record<string, (date: Date) => string | number> = {
  '%': () => '%',
  A: (date) => DAYS[date.getDay()]!,
  a: (date) => DAYS[date.getDay()]!.slice(0, 3),
  B: (date) => MONTHS[date.getMonth()]!,
  b: (date) => MONTHS[date.getMonth()]!.slice(0, 3),
  D: (date) => strftime('%m/%d/%y', date),
  d: (date) => two(date.getDate()),
  e: (date) => String(date.getDate()).padStart(2),
  F: (date) => strftime('%Y-%m-%d', date),
  H: (date) => two(date.getHours()),
  M: (date) => two(date.getMinutes()),
  m: (date) => two(date.getMonth() + 1),
  R: (date) => strftime('%H:%M', date),
  S: (date) => two(date.getSeconds()),
  s: (date) => Math.floor(date.getTime() / 1_000),
  T: (date) => strftime('%H:%M:%S', date),
  Y: (date) => date.getFullYear(),
  y: (date) => two(date.getFullYear() % 100),
  z: (date) => /GMT([+-]\d{4})/.exec(date.toString())![1]!,
};

const strftime = (format: string, date: Date): string =>
  format.replace(/%(.?)/g, (whole, letter: string) => {
    if (!Object.hasOwn(CONVERSIONS, letter))
      throw new JobError(`${whole} in SLURM_TIME_FORMAT is not supported by DRVS`);
    return String(CONVERSIONS[letter]!(date));
  });

function relativeFormatOf(date: Date): string {
  const days = dayOf(date) - dayOf(new Date());
  if (Math.abs(days) <= 1) return ['Ystday %R', '%T', 'Tomorr %R'][days + 1]!;
  if (Math.abs(days) > 365) return `${date.getDate()} %b %Y`;
  return days > 0 && days < 7 ? '%a %R' : `${date.getDate()} %b %R`;
}

/** As in Slurm, a value without a conversion means `standard`. @throws JobError */
export function showInstant(
  { timeFormat = '' }: { timeFormat?: string },
  at: number | undefined,
  unknown?: string,
): string {
  if (at === undefined || !/%|^relative$/.test(timeFormat)) return formatInstant(at, unknown);
  const date = new Date(at);
  return strftime(timeFormat === 'relative' ? relativeFormatOf(date) : timeFormat.slice(0, 32), date);
}
