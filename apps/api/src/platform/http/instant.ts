import { InputError, parseEnd, parseInstant, parseStart } from '@drvs/input';
import { isTimeZone } from '@drvs/policy';
import { z } from 'zod';

/** A date or time in a query, in the forms that the CLI takes. */
export const Instant = z
  .unknown()
  .transform((text, context) => {
    try {
      return parseInstant(String(text));
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      context.addIssue({ code: 'custom', message: `${error.message}. ${error.hint}` });
      return z.NEVER;
    }
  })
  .describe('A date or time, such as 2027-07-15 or 2027-07-15T08:00:00-03:00');

const [IsoDate, IsoTime] = [z.iso.date(), z.iso.datetime({ offset: true })];

/** A time with its offset, or a date in the API's time zone, which `timeOf` turns into a time. */
const timeOrDate = (timeOf: (date: string) => Date) =>
  z
    .string()
    .overwrite((text) => (IsoDate.safeParse(text).success ? timeOf(text).toISOString() : text))
    .refine(
      (text) => IsoTime.safeParse(text).success,
      'expected a date such as 2027-07-15, or a time such as 2027-07-15T08:00:00-03:00',
    )
    .meta({ examples: ['2027-07-15T08:00:00-03:00'] });

export const StartTime = timeOrDate(parseStart).describe(
  "A time, or a date for the beginning of that day in the API's time zone",
);
export const EndTime = timeOrDate(parseEnd).describe(
  "A time, or a date for the end of that day in the API's time zone",
);

export const TimeZone = z.string().max(64).refine(isTimeZone, 'expected a time zone such as Europe/Madrid');
