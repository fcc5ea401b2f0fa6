import { DrvsError, type Localizable } from '@drvs/contracts';

/** The same error with another message, such as one that names its node. */
export function reworded(cause: DrvsError, message: Localizable): DrvsError {
  const { code, field, details, texts } = cause;
  return new DrvsError(code, message, { hint: texts.hint, field, details, cause });
}
