'use client';
import { SimpleGrid } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { METRICS, type Metric } from '@/parts/amounts';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';

/** What was typed of each measure. */
export type TypedAmounts = Record<Metric, Quantity>;

const byMetric = <T,>(of: (metric: Metric) => T): Record<Metric, T> => ({
  cpu: of('cpu'),
  memoryMiB: of('memoryMiB'),
  diskGiB: of('diskGiB'),
});

export const typedOf = (limits?: Partial<Record<Metric, number | null>> | null): TypedAmounts =>
  byMetric<Quantity>((metric) => limits?.[metric] ?? '');
/** An empty field is zero. */
export const amountsOf = (typed: TypedAmounts): Record<Metric, number> =>
  byMetric((metric) => Number(typed[metric]));
/** An empty field is no limit. */
export const limitsOf = (typed: TypedAmounts): Record<Metric, number | null> =>
  byMetric((metric) => (typed[metric] === '' ? null : Number(typed[metric])));

/** An amount of each measure. */
export function AmountFields({
  typed,
  onType,
  most,
}: {
  typed: TypedAmounts;
  onType: (typed: TypedAmounts) => void;
  /** Not more than this of each. */
  most?: Record<Metric, number>;
}) {
  const t = useTranslations('departments');
  const labels = { cpu: 'vCPU', memoryMiB: t('memoryMiB'), diskGiB: t('diskGiB') };
  return (
    <SimpleGrid cols={{ base: 1, xs: 3 }} className="fields">
      {METRICS.map((metric) => (
        <QuantityInput
          kind={metric}
          key={metric}
          label={labels[metric]}
          min={0}
          max={most?.[metric]}
          disabled={most?.[metric] === 0}
          value={typed[metric]}
          onChange={(value) => onType({ ...typed, [metric]: value })}
        />
      ))}
    </SimpleGrid>
  );
}
