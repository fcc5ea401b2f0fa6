'use client';
import { Anchor, Button, Group, Paper, SimpleGrid, Stack, Text, Title } from '@mantine/core';
import { useDocumentTitle } from '@mantine/hooks';
import {
  IconFolder,
  IconListCheck,
  IconPlayerPlay,
  IconPlus,
  IconPower,
  IconStack2,
  IconTerminal2,
} from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { HomeQuery as QueryData } from '@/gen/graphql';
import { StartDrvmMutation } from '@/graphql/drvm';
import { HomeQuery } from '@/graphql/home';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { OperationProgress } from '@/parts/operation-progress';
import { Refusal } from '@/parts/refusal';
import { ScreenHead } from '@/parts/screen-head';
import { StateBadge } from '@/parts/state-badge';
import { Trouble } from '@/parts/trouble';
import { useDvosKind } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows } from '@/session/drvm-access';
import { CreateOwnDialog } from './create-own-dialog';

const REFRESH_MS = 3_000;
type Drvm = QueryData['home']['drvms'][number];

/** A member's DRVMs: their own, those shared with them, and those of the whole department. */
export function MemberHome() {
  const t = useTranslations('home');
  const { amounts } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: HomeQuery }, REFRESH_MS);
  const [isCreating, setCreating] = useState(false);
  useDocumentTitle(`${t('title')} · DRVS`);

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const { drvms, total, personalQuota, owned, templates } = data.home;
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
          <Button leftSection={<IconPlus size={18} aria-hidden />} onClick={() => setCreating(true)}>
            {t('create')}
          </Button>
        )}
      </ScreenHead>
      {error && <Trouble error={error} />}
      {drvms.length === 0 && (
        <Empty title={t('none')} hint={t(templates.length > 0 ? 'noneCreate' : 'noneAsk')} />
      )}
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        {drvms.map((drvm) => (
          <DrvmCard key={drvm.id} drvm={drvm} />
        ))}
      </SimpleGrid>
      {total > drvms.length && (
        <Anchor component={Link} href="/drvms">
          {t('all', { count: total })}
        </Anchor>
      )}
      {isCreating && <CreateOwnDialog templates={templates} onClose={() => setCreating(false)} />}
    </Stack>
  );
}

function DrvmCard({ drvm }: { drvm: Drvm }) {
  const t = useTranslations('home');
  const format = useFormatter();
  const kind = useDvosKind(drvm.dvos);
  const [started, start] = useMutation(StartDrvmMutation);
  const [operation, setOperation] = useState<string | null>(null);
  const { id, name, state, owner, access, expiresAt, deletesAt } = drvm;
  const isUp = state === 'running' || state === 'degraded';
  const hasExpired = !!expiresAt && Date.parse(expiresAt) < Date.now();
  const startsOnUse = drvm.onDemand && state === 'stopped' && allows(access, 'use') && !hasExpired;
  const isUsable = isUp || startsOnUse;
  const mayStart = allows(access, 'manage') && !hasExpired;
  const date = (at: string) => format.dateTime(new Date(at), { dateStyle: 'long', timeStyle: 'short' });
  const link = (label: string, Icon: typeof IconFolder, path: string, query = '') => (
    <Button
      variant="light"
      component={Link}
      href={`/drvms/${encodeURIComponent(name)}${path}?id=${id}${query}`}
      leftSection={<Icon size={16} aria-hidden />}
    >
      {label}
    </Button>
  );
  return (
    <Paper className="card" p="md" radius="md" component="section" aria-label={name}>
      <Stack gap="xs" h="100%">
        <Group justify="space-between" wrap="nowrap">
          <Title order={2} fz={18} style={{ overflowWrap: 'anywhere' }}>
            <DrvmLink name={name} id={id} />
          </Title>
          <StateBadge state={drvm.suspended ? 'suspended' : state} />
        </Group>
        <div>
          <Text size="sm" c="dimmed">
            {access === 'owner' ? t('yours') : owner ? t('shared', { owner, access }) : t('ofDepartment')}
          </Text>
          <Text size="sm">
            {expiresAt ? t(hasExpired ? 'expired' : 'expires', { at: date(expiresAt) }) : t('noExpiry')}
          </Text>
          {deletesAt && <Text size="sm">{t('deleted', { at: date(deletesAt) })}</Text>}
          {startsOnUse && <Text size="sm">{t('startsOnUse')}</Text>}
          {state === 'stopped' && !mayStart && !startsOnUse && (
            <Text size="sm">{t(hasExpired ? 'askToExtend' : 'askToStart')}</Text>
          )}
        </div>
        <Refusal error={started.error} />
        {operation && <OperationProgress key={operation} id={operation} onClose={() => setOperation(null)} />}
        <Group gap="xs" mt="auto">
          {isUsable &&
            allows(access, 'use') &&
            kind?.consoles !== false &&
            link(t('console'), IconTerminal2, '/console')}
          {isUsable && link(t('files'), IconFolder, '/files', '&path=/home')}
          {isUsable && allows(access, 'use') && link(t('run'), IconPlayerPlay, '', '&run=1')}
          {kind?.slurmJobs && isUsable && link(t('jobs'), IconStack2, '/jobs')}
          {kind?.runHistory && link(t('runs'), IconListCheck, '/runs')}
          {(state === 'stopped' || state === 'failed') && mayStart && (
            <Button
              leftSection={<IconPower size={16} aria-hidden />}
              loading={started.fetching}
              onClick={async () => setOperation((await start({ id })).data?.startDrvm.id ?? null)}
            >
              {t(drvm.suspended ? 'resume' : 'start')}
            </Button>
          )}
        </Group>
      </Stack>
    </Paper>
  );
}
