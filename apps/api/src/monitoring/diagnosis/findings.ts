import { joinMessages, type Localizable, msg, type Verdict, verdictOf } from '@drvs/contracts';

export type { Verdict };

export const ok = (detail: Localizable): Verdict => verdictOf('ok', detail);
export const warning = (detail: Localizable, remedy: Localizable): Verdict =>
  verdictOf('warning', detail, remedy);
export const failed = (detail: Localizable, remedy: Localizable): Verdict =>
  verdictOf('failed', detail, remedy);

const MAX_NAMED = 5;

/** Lists names, or messages. */
export function someOf(items: readonly Localizable[], max = MAX_NAMED): Localizable {
  const shown = items.slice(0, max);
  const list = shown.every((item) => typeof item === 'string') ? shown.join(', ') : joinMessages(shown, ', ');
  return items.length > max ? msg`${list} and ${items.length - max} more` : list;
}
