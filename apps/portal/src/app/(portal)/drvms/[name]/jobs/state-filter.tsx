import { NativeSelect } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';

export const JOB_STATES = [
  'PENDING',
  'RUNNING',
  'STOPPED',
  'COMPLETING',
  'COMPLETED',
  'FAILED',
  'TIMEOUT',
  'OUT_OF_MEMORY',
  'NODE_FAIL',
  'CANCELLED',
] as const;

/** @param value empty for all states */
export function StateFilter({
  value,
  onChange,
}: {
  value: string;
  onChange: (state: string) => void;
}): ReactNode {
  const t = useTranslations('jobs');
  return (
    <NativeSelect
      aria-label={t('ofState')}
      data={[
        { value: '', label: t('allStates') },
        ...JOB_STATES.map((state) => ({ value: state, label: t(`states.${state}`) })),
      ]}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
    />
  );
}
