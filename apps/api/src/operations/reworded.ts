import { DrvsError, type Localizable } from '@drvs/contracts';

/** The same error with another message, such as one that names its node. */
export function reworded(cause: DrvsError, message: Localizable, details = cause.details): DrvsError {
  const { code, field, texts } = cause;
  return new DrvsError(code, message, { hint: texts.hint, field, details, cause });
}
