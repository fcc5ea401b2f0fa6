import { useTranslations } from 'next-intl';
import type { CombinedError } from 'urql';
import { type Metric, useAmounts } from './amounts';
import { said } from './errors';

/** By class of resources, as a refusal tells it: thousandths of a vCPU, MiB, GiB. */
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
  short?: Short[];
  over?: Over[];
  nearest?: { cpuMilli: number; memoryMiB: number; diskGiB: number; nodes: number } | null;
}

/**
 * An error as the reader is told it: what happened, and what more there is to say. Where the language has no sentence of
 * its own for it, the API's English one stands below what its code means.
 */
export function useErrorWords(): (error: CombinedError) => { code: string; title: string; more: string[] } {
  const t = useTranslations('said');
  const { amount } = useAmounts();
  const amountOf = (name: string, value: number): string =>
    name === 'cpuMilli' ? amount('cpu', value / 1000) : amount(name as Metric, value);

  const lines = ({ short = [], over = [], nearest }: Details): string[] => [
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

  return (error) => {
    const { code, message, hint } = said(error);
    const english = [message, hint].filter((line) => line !== undefined);
    if (!t.has(`errors.${code}`)) return { code, title: message, more: english.slice(1) };
    const details = (error.graphQLErrors[0]?.extensions.details ?? {}) as Details;
    const own = t.has(`hints.${code}`)
      ? [t(`hints.${code}`, { reason: details.reason ?? '' })]
      : lines(details);
    return { code, title: t(`errors.${code}`), more: own.length > 0 ? own : english };
  };
}
