'use client';
import { NativeSelect } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { EnvironmentsQuery } from '@/graphql/environments';
import { usePolledQuery } from '@/parts/use-polled-query';

/** The field `environment` of a form: one of a department's environments, or none. */
export function EnvironmentField({
  tenant,
  initial = '',
  onChange,
}: {
  tenant: string;
  initial?: string;
  onChange?: (name: string) => void;
}): ReactNode {
  const t = useTranslations('configuration');
  const tConfirm = useTranslations('confirm');
  const { data } = usePolledQuery({ query: EnvironmentsQuery, variables: { tenant } });
  const [chosen, setChosen] = useState(initial);
  const names = new Set(
    [initial, ...(data?.environments.nodes.map(({ name }) => name) ?? [])].filter(Boolean),
  );
  return (
    <NativeSelect
      name="environment"
      label={t('software')}
      data={[{ value: '', label: tConfirm('none') }, ...names]}
      value={chosen}
      onChange={({ currentTarget: { value } }) => {
        setChosen(value);
        onChange?.(value);
      }}
    />
  );
}
