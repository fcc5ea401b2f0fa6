'use client';
import { Anchor, Button, Group, SimpleGrid, Stack, Text } from '@mantine/core';
import { useDocumentTitle } from '@mantine/hooks';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { HomeQuery } from '@/graphql/home';
import { CourseQuotasQuery, ReceiptsQuery } from '@/graphql/teaching';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { ScreenHead } from '@/parts/screen-head';
import { Section } from '@/parts/section';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { DepartmentSwitch } from '../../session/department-switch';
import { CreateOwnDialog } from './create-own-dialog';
import { DrvmCard } from './drvm-card';

const ReceiptsPanel = dynamic(() => import('./receipts-panel'), { ssr: false });

const REFRESH_MS = 3_000;
const RECEIPTS_REFRESH_MS = 15_000;

/** A member's DRVMs: their own, those shared with them, and those of the whole department. */
export default function MemberHome() {
  const t = useTranslations('home');
  const { amounts } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: HomeQuery }, REFRESH_MS);
  const tCourses = useTranslations('courses');
  const [courseQuota] = usePolledQuery({ query: CourseQuotasQuery }).data?.courseQuotas ?? [];
  // Marks outlive the DRVMs of their course.
  const receipts = usePolledQuery({ query: ReceiptsQuery }, RECEIPTS_REFRESH_MS).data?.receipts ?? [];
  const [isCreating, setCreating] = useState(false);
  useDocumentTitle(`${t('title')} · DRVS`);

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const { drvms, total, personalQuota, owned, templates, teaches } = data.home;
  const quota = personalQuota && [
    t('drvmsOf', { owned: owned.drvms, quota: personalQuota.drvms }),
    ...METRICS.flatMap((metric) => {
      const limit = personalQuota[metric];
      return typeof limit === 'number' ? [amounts(metric, [owned[metric], limit])] : [];
    }),
  ];
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={quota ? t('quota', { amounts: quota.join(' · ') }) : undefined}>
        {templates.length > 0 && (
          <ActionButton icon={IconPlus} iconSize={18} onClick={() => setCreating(true)}>
            {t('create')}
          </ActionButton>
        )}
      </ScreenHead>
      {error && <Trouble error={error} />}
      <DepartmentSwitch />
      {(teaches.length > 0 || courseQuota) && (
        <Section
          title={t('teaches')}
          aside={
            courseQuota && (
              <Button component={Link} href="/courses/new" size="xs">
                {tCourses('create')}
              </Button>
            )
          }
        >
          {courseQuota && (
            <Text size="sm" c="dimmed" mb="xs">
              {t('courseQuota', courseQuota)}
            </Text>
          )}
          <Group gap="xs">
            {teaches.map((course) => (
              <Button key={course} variant="light" component={Link} href={`/courses/${course}`}>
                {course}
              </Button>
            ))}
          </Group>
        </Section>
      )}
      {drvms.length + teaches.length === 0 && !courseQuota && (
        <Empty title={t('none')} hint={t(templates.length > 0 ? 'noneCreate' : 'noneAsk')} />
      )}
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        {drvms.map((drvm) => (
          <DrvmCard key={drvm.id} drvm={drvm} />
        ))}
      </SimpleGrid>
      {receipts.length > 0 && <ReceiptsPanel receipts={receipts} />}
      {total > drvms.length && (
        <Anchor component={Link} href="/drvms">
          {t('all', { count: total })}
        </Anchor>
      )}
      {isCreating && <CreateOwnDialog templates={templates} onClose={() => setCreating(false)} />}
    </Stack>
  );
}
