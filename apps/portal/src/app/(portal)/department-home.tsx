'use client';
import { Anchor, Group, Paper, SimpleGrid, Skeleton, Stack } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import type { DrvmsQuery as QueryData } from '@/gen/graphql';
import { FiringAlertsQuery } from '@/graphql/alerts';
import { QuotasQuery } from '@/graphql/departments';
import { DrvmsQuery } from '@/graphql/drvm';
import { HistoryQuery } from '@/graphql/history';
import { UsageQuery } from '@/graphql/usage';
import { METRICS, type Metric, useAmounts } from '@/parts/amounts';
import { byName } from '@/parts/by-name';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { Meter } from '@/parts/meter';
import { Detail, Strong } from '@/parts/small';
import { Sparkline } from '@/parts/sparkline';
import { StateBadge } from '@/parts/state-badge';
import { usePolledQuery } from '@/parts/use-polled-query';
import { seesUsage, useViewer } from '@/session/session';

const SHOWN = 6;
const REFRESH_MS = 5_000;
const HISTORY_MS = 60_000;
const STEP_SECONDS = 60;
const MAX_COUNTED = 99;

/** A department's overview: how much of its quota is left, how its DRVMs are, what is wrong, what it used. */
export default function DepartmentHome({ used }: { used: Record<Metric, number> }) {
  const t = useTranslations('departmentHome');
  const tCluster = useTranslations('cluster');
  const viewer = useViewer();
  const quotas = usePolledQuery({ query: QuotasQuery }, REFRESH_MS).data;
  const known = usePolledQuery({ query: DrvmsQuery }, REFRESH_MS).data;
  const department = quotas?.tenants.nodes.find(({ name }) => name === viewer.tenant);
  const drvms = [...(known?.drvms.nodes ?? [])].sort((a, b) => byName(a.name, b.name));
  return (
    <Stack gap="md">
      <SimpleGrid cols={{ base: 1, sm: 3 }}>
        {METRICS.map((metric) => {
          const quota = department?.quota[metric] ?? null;
          const held = department?.used[metric] ?? 0;
          return (
            <Paper key={metric} className="card" p="md" radius="md">
              <Strong mb={6}>{tCluster(`metrics.${metric}`)}</Strong>
              {department ? (
                <Meter
                  metric={metric}
                  label={t(quota === null ? 'usedHeld' : 'usedHeldQuota')}
                  capacity={quota ?? held}
                  allocated={quota === null ? undefined : held}
                  used={used[metric]}
                />
              ) : (
                <Skeleton h={30} />
              )}
            </Paper>
          );
        })}
      </SimpleGrid>
      <SimpleGrid cols={{ base: 1, xs: 2, md: 3 }}>
        {drvms.slice(0, SHOWN).map((drvm) => (
          <DrvmCard key={drvm.id} drvm={drvm} />
        ))}
      </SimpleGrid>
      <Group gap="lg">
        {drvms.length > SHOWN && (
          <Anchor component={Link} href="/drvms" size="sm">
            {t('all', { count: drvms.length })}
          </Anchor>
        )}
        <Alerts />
        {seesUsage(viewer.role) && <Usage />}
      </Group>
    </Stack>
  );
}

function DrvmCard({ drvm }: { drvm: QueryData['drvms']['nodes'][number] }) {
  const t = useTranslations('departmentHome');
  const { amounts } = useAmounts();
  const { data } = usePolledQuery(
    { query: HistoryQuery, variables: { drvm: drvm.id, metric: 'cpu', step: STEP_SECONDS } },
    HISTORY_MS,
  );
  const history = data?.telemetryHistory;
  const sum = (pick: (slice: (typeof drvm.slices)[number]) => number) =>
    drvm.slices.reduce((total, slice) => total + pick(slice), 0);
  const held = sum(({ cpu }) => cpu);
  // Over all its nodes.
  const byTime = new Map<string, number>();
  for (const { at, mean } of (history?.series ?? []).flatMap(({ points }) => points))
    byTime.set(at, (byTime.get(at) ?? 0) + mean);
  const points = [...byTime].sort(([a], [b]) => a.localeCompare(b));
  return (
    <Paper className="card" p="md" radius="md">
      <Group justify="space-between" wrap="nowrap" mb={6}>
        <DrvmLink name={drvm.name} id={drvm.id} fw={600} truncate />
        <StateBadge state={drvm.suspended ? 'suspended' : drvm.state} />
      </Group>
      <Sparkline
        points={points.map(([at, value]) => [Date.parse(at), value] as const)}
        from={history ? Date.parse(history.from) : 0}
        to={history ? Date.parse(history.to) : 1}
        most={held}
      />
      <Detail mt={4}>
        {t('drvm', {
          cpu: amounts('cpu', [sum(({ usedCpu }) => usedCpu), held]),
          processes: sum(({ processes }) => processes),
        })}
      </Detail>
    </Paper>
  );
}

function Alerts() {
  const t = useTranslations('alerts');
  const { data } = usePolledQuery(
    { query: FiringAlertsQuery, variables: { first: MAX_COUNTED } },
    REFRESH_MS,
  );
  return (
    <Anchor component={Link} href="/alerts" size="sm">
      {t('bell', { count: data?.alerts.nodes.length ?? 0 })}
    </Anchor>
  );
}

function Usage() {
  const t = useTranslations('departmentHome');
  const format = useFormatter();
  const { data } = usePolledQuery({ query: UsageQuery, variables: { by: 'tenant' } }, HISTORY_MS);
  const total = data?.usage.total;
  if (!total) return null;
  const number = (value: number) => format.number(value, { maximumFractionDigits: 1 });
  return (
    <Anchor component={Link} href="/usage" size="sm">
      {t('usage', { hours: number(total.coreHours), energy: number(total.energyKWh ?? 0) })}
    </Anchor>
  );
}
