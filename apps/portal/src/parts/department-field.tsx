import { NativeSelect } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { QuotasQuery } from '@/graphql/departments';
import { useViewer } from '@/session/session';
import { usePolledQuery } from './use-polled-query';

/** The field `tenant` of a form, for a viewer who has no department. */
export function DepartmentField(): ReactNode {
  const t = useTranslations('newDrvm');
  const { tenant } = useViewer();
  const { data } = usePolledQuery({ query: QuotasQuery, pause: !!tenant });
  if (tenant) return null;
  return (
    <NativeSelect
      name="tenant"
      label={t('department')}
      data={data?.tenants.nodes.map(({ name }) => name)}
      required
    />
  );
}
