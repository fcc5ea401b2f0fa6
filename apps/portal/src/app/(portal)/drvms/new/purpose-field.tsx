'use client';
import { SimpleGrid, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';

/** What a DRVM may be for, with a kind and sizes that work for that. */
export const PURPOSES = {
  jobs: { dvos: 'linux', cpu: 1, memoryMiB: 1_024, diskGiB: 5, onDemand: false },
  notebooks: { dvos: 'linux', cpu: 1, memoryMiB: 1_536, diskGiB: 5, onDemand: true },
  machine: { dvos: 'vm', cpu: 1, memoryMiB: 1_536, diskGiB: 10, onDemand: false },
  webassembly: { dvos: 'mol', cpu: 0.6, memoryMiB: 768, diskGiB: 3, onDemand: false },
} as const;
export type Purpose = keyof typeof PURPOSES;

export function PurposeField({
  value,
  onChange,
}: {
  value: Purpose | null;
  onChange: (purpose: Purpose) => void;
}): ReactNode {
  const t = useTranslations('newDrvm.purposes');
  return (
    <fieldset style={{ border: 0, margin: '0 0 var(--mantine-spacing-lg)', padding: 0 }}>
      <Text component="legend" size="sm" fw={600} mb="xs" p={0}>
        {t('title')}
      </Text>
      <SimpleGrid cols={{ base: 1, sm: 2, md: 4 }}>
        {(Object.keys(PURPOSES) as Purpose[]).map((purpose) => (
          <Text key={purpose} component="label" size="sm">
            <input
              type="radio"
              name="purpose"
              className="mark"
              checked={purpose === value}
              onChange={() => onChange(purpose)}
            />{' '}
            {t(`${purpose}.title`)}
            <Text component="span" display="block" size="xs" c="dimmed">
              {t(`${purpose}.what`)}
            </Text>
          </Text>
        ))}
      </SimpleGrid>
    </fieldset>
  );
}
