'use client';
import { SimpleGrid, Text } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { METRICS, type Metric, useAmounts } from '@/parts/amounts';
import { TextButton } from '@/parts/buttons';
import { Meter } from '@/parts/meter';
import { Detail, Strong } from '@/parts/small';

const AskQuotaDialog = dynamic(() => import('../../departments/ask-quota-dialog'), { ssr: false });

/** What the department would hold with this DRVM, of what it may hold. */
export function QuotaMeters({
  department: { name, quota, used },
  asked,
}: {
  department: DepartmentFieldsFragment;
  asked: Record<Metric, number>;
}) {
  const t = useTranslations('newDrvm');
  const tMetrics = useTranslations('cluster.metrics');
  const { amount } = useAmounts();
  const [isAsking, setAsking] = useState(false);
  return (
    <SimpleGrid cols={{ base: 1, sm: 3 }}>
      {METRICS.map((metric) => {
        const limit = quota[metric];
        const held = used[metric] + asked[metric];
        return (
          <div key={metric}>
            <Strong>{tMetrics(metric)}</Strong>
            {typeof limit === 'number' ? (
              <>
                <Meter
                  metric={metric}
                  label={t('quotaWords')}
                  isLabelAbove
                  capacity={limit}
                  allocated={held}
                  used={used[metric]}
                />
                {held > limit && (
                  <Text size="xs" fw={600} role="status">
                    {t('overQuota', { amount: amount(metric, held - limit) })}{' '}
                    <TextButton inherit onClick={() => setAsking(true)}>
                      {t('askMore')}
                    </TextButton>
                  </Text>
                )}
              </>
            ) : (
              <Detail>{t('noQuota', { amount: amount(metric, held) })}</Detail>
            )}
          </div>
        );
      })}
      {isAsking && (
        <AskQuotaDialog departments={[name]} onClose={() => setAsking(false)} onDone={() => undefined} />
      )}
    </SimpleGrid>
  );
}
