'use client';
import { Badge, VisuallyHidden } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { OpenQuotaRequestsQuery } from '@/graphql/quota-requests';
import { usePolledQuery } from '@/parts/use-polled-query';

const MAX_COUNTED = 99;
const REFRESH_MS = 30_000;

/** How many departments await a decision on their quota. */
export function WaitingRequests() {
  const t = useTranslations('quotaRequests');
  const { data } = usePolledQuery(
    { query: OpenQuotaRequestsQuery, variables: { first: MAX_COUNTED } },
    REFRESH_MS,
  );
  const count = data?.quotaRequests.nodes.length ?? 0;
  if (count === 0) return null;
  return (
    <Badge circle color="red.9" title={t('waiting', { count })}>
      <span aria-hidden>{count}</span>
      <VisuallyHidden>{t('waiting', { count })}</VisuallyHidden>
    </Badge>
  );
}
