'use client';
import { Anchor, Breadcrumbs, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { DrvmDetailQuery } from '@/gen/graphql';
import { DrvmQuery } from '@/graphql/drvm';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { drvmHref } from '@/parts/links';
import { usePolledQuery } from '@/parts/use-polled-query';

type Drvm = NonNullable<DrvmDetailQuery['drvm']>;

/**
 * A screen of the DRVM that its address names, or in its place why there is none.
 * @param id distinguishes it from those of other departments with the same name
 */
export function FoundDrvm({
  name,
  id,
  everyMs,
  children,
}: {
  name: string;
  id: string | null;
  everyMs?: number;
  children: (drvm: Drvm) => ReactNode;
}) {
  const t = useTranslations('drvm');
  const { data, error, refresh } = usePolledQuery(
    { query: DrvmQuery, variables: id ? { id } : { name } },
    everyMs,
  );
  if (!data) return <Awaited error={error} onRetry={refresh} height={420} />;
  if (!data.drvm)
    return <Empty title={t('none', { name })} hint={t('noneHint')} href="/drvms" action={t('toDrvms')} />;
  return children(data.drvm);
}

/** The way to a screen below the DRVM's own. */
export function WayBelowDrvm({ drvm, name, here }: { drvm: string; name: string; here: string }) {
  const t = useTranslations('drvm');
  return (
    <Breadcrumbs>
      <Anchor component={Link} href="/drvms">
        {t('drvms')}
      </Anchor>
      <Anchor component={Link} href={drvmHref(name, drvm)}>
        {name}
      </Anchor>
      <Text>{here}</Text>
    </Breadcrumbs>
  );
}
