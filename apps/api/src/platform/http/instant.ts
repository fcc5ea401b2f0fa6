import { InputError, parseInstant } from '@drvs/input';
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
