import type { DrvsError, ErrorSummary } from '@drvs/contracts';
import type { z } from 'zod';

/** The error of one item in a response that reports on several. */
export const errorSummary = ({ code, message, hint }: DrvsError): z.infer<typeof ErrorSummary> => ({
  code,
  message,
  ...(hint ? { hint } : {}),
});
