import { DrvsError, type ErrorCode } from '@drvs/contracts';

/** For `catch`: gives `value` for a DrvsError with one of these codes, or with any code if none is named. */
export const fallback =
  <T>(value: T, ...codes: ErrorCode[]) =>
  (error: unknown): T => {
    if (error instanceof DrvsError && (codes.length === 0 || codes.includes(error.code))) return value;
    throw error;
  };
