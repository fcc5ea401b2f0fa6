import type { Localizable } from '@drvs/contracts/localizable';
import { useTranslations } from 'next-intl';
import { useContext } from 'react';
import type { CombinedError } from 'urql';
import { useErrorText } from '@/i18n/use-error-text';
import { ViewerContext } from '@/session/viewer-context';
import { type Metric, useAmounts } from './amounts';
import { type ApiError, inSentences, textsOf, toApiError } from './errors';

/** By class of resources, as a refusal reports it: thousandths of a vCPU, MiB, GiB. */
interface Short {
  class: string;
  requested: number;
  available: number;
}
interface Over {
  class: string;
  requested: number;
  used: number;
  quota: number;
}
interface Details {
  reason?: string;
  faults?: { text: Localizable }[];
  short?: Short[];
  shortDevices?: { type: string; requested: number; available: number }[];
  nodes?: { wanted: number | null; qualify: number; total: number };
  /** How many nodes each placement rule excluded. */
  rules?: { rule: string; nodes: number }[];
  over?: Over[];
  nearest?: { cpuMilli: number; memoryMiB: number; diskGiB: number; nodes: number } | null;
}

interface ErrorWords {
  code: string;
  title: string;
  more: string[];
  /** All of it in one line, to stand under the input that it is about. */
  atField: string;
}

const COMMAND = /\bdrvs [a-z]|\s--[a-z]|`--[a-z]/;
const withoutCommands = (hint: string): string =>
  hint
    .split(/(?<=\.) /)
    .filter((part) => !COMMAND.test(part))
    .join(' ');

/** An error in the reader's language. In English its message is the title; elsewhere, the meaning of its code. */
export function useErrorWords(): (error: CombinedError | ApiError) => ErrorWords {
  const translate = useErrorText();
  const t = useTranslations('apiTexts');
  const general = useTranslations('errors');
  const { amount } = useAmounts();
  const isMember = useContext(ViewerContext)?.role === 'member';
  // Students do not have the CLI.
  const forViewer = (text: string, at: number): string =>
    at > 0 && isMember && COMMAND.test(text) ? withoutCommands(text) || general('askForHelp') : text;
  const amountOf = (name: string, value: number): string =>
    name === 'cpuMilli' ? amount('cpu', value / 1000) : amount(name as Metric, value);

  const lines = ({
    nodes,
    rules = [],
    short = [],
    shortDevices = [],
    over = [],
    nearest,
  }: Details): string[] => [
    ...(nodes?.wanted && nodes.qualify < nodes.wanted
      ? [t('refusals.nodes', { ...nodes, wanted: nodes.wanted })]
      : []),
    ...rules.map((each) => t('refusals.rule', { nodes: each.nodes, reason: t(`reasons.${each.rule}`) })),
    ...shortDevices.map(({ type, requested, available }) =>
      t('refusals.devices', { type, requested, available }),
    ),
    ...short.map((each) =>
      t('refusals.short', {
        requested: amountOf(each.class, each.requested),
        available: amountOf(each.class, each.available),
      }),
    ),
    ...over.map((each) =>
      t('refusals.over', {
        requested: amountOf(each.class, each.requested),
        used: amountOf(each.class, each.used),
        quota: amountOf(each.class, each.quota),
      }),
    ),
    ...(nearest
      ? [
          t('refusals.nearest', {
            cpu: amountOf('cpuMilli', nearest.cpuMilli),
            memory: amountOf('memoryMiB', nearest.memoryMiB),
            disk: amountOf('diskGiB', nearest.diskGiB),
            nodes: nearest.nodes,
          }),
        ]
      : []),
  ];

  const inWords = (error: ApiError): ErrorWords => {
    const { code } = error;
    const details = (error.details ?? {}) as Details;
    const sent = textsOf(error).map(translate).map(forViewer);
    // The API's hint names commands; this one names the portal's own controls.
    const remedy = [details.reason, code].map((key) => `remedies.${key}`).find((key) => general.has(key));
    const texts = remedy ? [sent[0]!, general(remedy)] : sent;
    // The hint of a failed validation is for programmers, and its message repeats the name of the field.
    const fault = details.faults?.[0]?.text;
    const inOneLine = (all: string[]): string => (fault ? translate(fault) : inSentences(all));
    if (!t.has(`errors.${code}`))
      return { code, title: sent[0]!, more: texts.slice(1), atField: inOneLine(texts) };
    const own = t.has(`hints.${code}`)
      ? [t(`hints.${code}`, { reason: details.reason ?? '' })]
      : lines(details);
    const title = t(`errors.${code}`);
    if (own.length > 0) return { code, title, more: own, atField: inOneLine([title, ...own]) };
    return { code, title, more: texts, atField: inOneLine(texts) };
  };

  return (error) => {
    const { requestId: id } = toApiError(error);
    const words = inWords(toApiError(error));
    return id ? { ...words, more: [...words.more, general('requestId', { id })] } : words;
  };
}
