'use client';
import { Button, Text } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { SelfServiceQuery } from '@/graphql/groups';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Section } from '@/parts/section';
import { usePolledQuery } from '@/parts/use-polled-query';

const PersonalQuotaDialog = dynamic(() => import('./personal-quota-dialog'), { ssr: false });

/** Whether members create DRVMs from the department's templates, and how much each may own. */
export function SelfServicePanel({ tenant, mayManage }: { tenant: string; mayManage: boolean }) {
  const t = useTranslations('groups.selfService');
  const { amount } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: SelfServiceQuery, variables: { tenant } });
  const [isChanging, setChanging] = useState(false);
  if (!data) return <Awaited error={error} onRetry={refresh} height={80} />;
  const quota = data.selfService.personalQuota;
  const limits = METRICS.flatMap((metric) => {
    const limit = quota?.[metric];
    return typeof limit === 'number' ? [amount(metric, limit)] : [];
  });
  return (
    <Section
      title={t('title')}
      aside={
        mayManage && (
          <Button variant="default" onClick={() => setChanging(true)}>
            {t('change')}
          </Button>
        )
      }
    >
      <Text size="sm">
        {quota ? t('on', { quota: [t('drvms', { count: quota.drvms }), ...limits].join(' · ') }) : t('off')}
      </Text>
      {isChanging && (
        <PersonalQuotaDialog
          tenant={tenant}
          quota={quota}
          onClose={() => {
            setChanging(false);
            refresh();
          }}
        />
      )}
    </Section>
  );
}
