/** Instants in the form that SLURM_TIME_FORMAT asks for: `standard`, `relative`, or a format of strftime in the C locale. */
import strftime from 'strftime';
import { formatInstant } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';

/** The library lacks the others, or does not expand them as C does. */
const CONVERSIONS = /%[-_0]?[%AaBbCDdeFHhIjklMmnPpRrSsTtUuWwYyz]/g;

const dayOf = (date: Date): number =>
  Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000;

function relativeFormatOf(date: Date): string {
  const days = dayOf(date) - dayOf(new Date());
  if (Math.abs(days) <= 1) return ['Ystday %R', '%T', 'Tomorr %R'][days + 1]!;
  if (Math.abs(days) > 365) return '%-d %b %Y';
  return days > 0 && days < 7 ? '%a %R' : '%-d %b %R';
}

/** As in Slurm, a value without a conversion means `standard`. @throws JobError */
export function showInstant(
  { timeFormat = '' }: { timeFormat?: string },
  at: number | undefined,
  unknown?: string,
): string {
  if (at === undefined || !/%|^relative$/.test(timeFormat)) return formatInstant(at, unknown);
  const date = new Date(at);
  const format = timeFormat === 'relative' ? relativeFormatOf(date) : timeFormat.slice(0, 32);
  const [other] = /%.?/.exec(format.replace(CONVERSIONS, '')) ?? [];
  if (other) throw new JobError(`${other} in SLURM_TIME_FORMAT is not supported by DRVS`);
  return strftime(format, date);
}
