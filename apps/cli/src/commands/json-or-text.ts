import { valueOr } from '@drvs/contracts';

/** A value as it is typed: JSON, or, where it is none, the text itself. */
export function jsonOrText(text: string): unknown {
  return valueOr(() => JSON.parse(text), text);
}
