import type { Localizable } from '@drvs/contracts/localizable';
import { useTranslations } from 'next-intl';
import { useErrorText } from '@/i18n/use-error-text';
import { useLocalTimes } from '@/i18n/use-local-times';
import { useAmounts } from './amounts';
import { useMoment } from './use-moment';

interface ClusterEvent {
  kind: string;
  text: string;
  /** JSON: the names and figures of the text. */
  data: string;
  tenant?: string | null;
  drvm?: string | null;
  node?: string | null;
}

/** What a planner decided against, and why. */
export interface Rejection {
  what: string;
  reason: string;
  reasonText?: Localizable | null;
  rule?: string | null;
  advice?: string | null;
}

/** A planner's advice has the CLI's commands in parentheses. */
const COMMANDS = / \(`[^()]*`\)/g;

/**
 * The API's English texts in the reader's language: by its code, with the data that it gives beside. The messages
 * `apiTexts` hold the translations; English has none, and a text without one is shown as it came.
 */
export function useWords() {
  const t = useTranslations('apiTexts');
  const tKinds = useTranslations('operation.kinds');
  const { bytes, duration } = useAmounts();
  const moment = useMoment();
  const translate = useErrorText();
  const inLocalTime = useLocalTimes();

  const named = (key: string, english: string): string => (t.has(key) ? t(key) : english);
  const reason = (english: string, code?: string | null): string =>
    code ? named(`reasons.${code}`, english) : english;
  const rejection = ({ reason: english, reasonText, rule, advice }: Rejection): string => {
    const why = reasonText ? translate(reasonText) : reason(english, rule);
    return advice ? `${why} – ${translate(advice).replace(COMMANDS, '')}` : why;
  };
  const cannotLeave = (stay: { reason: string; node: string; rule?: string | null }): string =>
    t.has('cannotLeave')
      ? [t('cannotLeave', { node: stay.node }), reason('', stay.rule)].filter(Boolean).join(': ')
      : stay.reason;
  /** Values that are no words by themselves, by their names. */
  const WORDS: Record<string, (value: never) => string> = {
    bytes,
    pauseMs: duration,
    until: moment,
    code: (code: string) => named(`errors.${code}`, code),
    why: (code: string) => reason('', code),
    operation: (kind: string) => (tKinds.has(kind) ? tKinds(kind) : kind),
  };

  const event = ({ kind, text, data, tenant, drvm, node }: ClusterEvent): string => {
    const key = `events.${kind}`;
    if (!t.has(key)) return inLocalTime(text);
    const values: Record<string, string | number | null | undefined> = { tenant, drvm, node };
    for (const [name, value] of Object.entries(JSON.parse(data) as Record<string, string | number>))
      values[name] = WORDS[name]?.(value as never) ?? value;
    // A message is in pieces since it was built: words, and lists that begin with the name of a value.
    const pieces = [t.raw(key)].flat().filter(Array.isArray) as string[][];
    const wanted = pieces.map(([name]) => values[name ?? '']);
    // One that was recorded before its kind had these data.
    if (wanted.some((value) => value === null || value === undefined)) return inLocalTime(text);
    return t(key, values as Record<string, string | number>);
  };
  return { reason, rejection, cannotLeave, event, named };
}
