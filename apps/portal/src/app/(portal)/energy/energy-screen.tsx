'use client';
import { Alert, Button, List, Paper, SimpleGrid, Skeleton, Stack, Text } from '@mantine/core';
import { IconRoute } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import type { EnergyQuery as Energy } from '@/gen/graphql';
import { EnergyQuery, RecommendationsQuery } from '@/graphql/energy';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import Link from '@/parts/link';
import { NodeLink } from '@/parts/links';
import { Rejected } from '@/parts/rejected';
import { ScreenHead } from '@/parts/screen-head';
import { Section } from '@/parts/section';
import { Detail, Note } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Table } from '@/parts/table';
import { Trouble } from '@/parts/trouble';
import { useEnergyWords } from '@/parts/use-energy-words';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useWords } from '@/parts/use-words';
import { seesPower, useViewer } from '@/session/session';
import { KioskButton } from '@/shell/kiosk-button';

const REFRESH_MS = 5_000;
/** A form with many fields, below what one comes for: nothing moves when it is there. */
const PlannerPanel = dynamic(() => import('./planner-panel'), {
  ssr: false,
  loading: () => <Skeleton h={240} />,
});
type Report = Energy['energy'];

/** What is drawn now, what was used and saved, for whom, and what would save more. */
export function EnergyScreen() {
  const t = useTranslations('energy');
  const viewer = useViewer();
  const { data, error, refresh } = usePolledQuery({ query: EnergyQuery }, REFRESH_MS);

  if (!data) return <Awaited error={error} onRetry={refresh} height={320} />;
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t(seesPower(viewer) ? 'what' : 'whatOwn')}>
        <KioskButton />
      </ScreenHead>
      {error && <Trouble error={error} onRetry={refresh} />}
      {seesPower(viewer) ? <ClusterTotals report={data.energy} /> : <DepartmentTotals report={data.energy} />}
      {seesPower(viewer) && <Recommendations />}
      <ByNode nodes={data.energy.nodes} />
      <ByDepartment report={data.energy} />
      {seesPower(viewer) && <PlannerPanel />}
    </Stack>
  );
}

function useKilograms({ gramsCO2PerKWh }: Report): (kWh: number) => string {
  const format = useFormatter();
  return (kWh) => format.number((kWh * gramsCO2PerKWh) / 1000, { maximumFractionDigits: 1 });
}

function ClusterTotals({ report }: { report: Report }) {
  const t = useTranslations('energy');
  const { watts, kWh } = useEnergyWords();
  const kilograms = useKilograms(report);
  const { now, today, month, gramsCO2PerKWh } = report;
  return (
    <>
      <SimpleGrid cols={{ base: 1, xs: 2, lg: 4 }}>
        <Figure
          name={t('now')}
          value={watts(now.watts)}
          detail={t('nodesOn', { on: now.nodesOn, off: now.nodesOff })}
        />
        <Figure
          name={t('today')}
          value={kWh(today.kWh)}
          detail={t('measured', { share: Math.round(today.measured * 100) })}
        />
        <Figure
          name={t('month')}
          value={kWh(month.kWh)}
          detail={t('measured', { share: Math.round(month.measured * 100) })}
        />
        <Figure
          name={t('saved')}
          value={kWh(month.savedKWh)}
          detail={t('savedToday', { saved: kWh(today.savedKWh) })}
        />
      </SimpleGrid>
      <Text size="sm" maw={820}>
        {t('formula', {
          allOn: kWh(month.allOnKWh),
          used: kWh(month.kWh),
          saved: kWh(month.savedKWh),
        })}{' '}
        {gramsCO2PerKWh > 0 &&
          t('co2', { used: kilograms(month.kWh), saved: kilograms(month.savedKWh), grams: gramsCO2PerKWh })}
      </Text>
    </>
  );
}

/** The API gives a department only its share of the energy, and nothing about nodes or savings. */
function DepartmentTotals({ report }: { report: Report }) {
  const t = useTranslations('energy');
  const { kWh } = useEnergyWords();
  const kilograms = useKilograms(report);
  const emitted = (energy: number) =>
    report.gramsCO2PerKWh > 0 ? t('emitted', { kilograms: kilograms(energy) }) : '';
  return (
    <SimpleGrid cols={{ base: 1, xs: 2 }}>
      {(['today', 'month'] as const).map((span) => (
        <Figure key={span} name={t(span)} value={kWh(report[span].kWh)} detail={emitted(report[span].kWh)} />
      ))}
    </SimpleGrid>
  );
}

function Figure({ name, value, detail }: { name: string; value: string; detail: string }) {
  return (
    <Paper className="card" p="md" radius="md">
      <Note>{name}</Note>
      <Text fz={24} fw={650} className="numeric">
        {value}
      </Text>
      <Detail className="numeric">{detail}</Detail>
    </Paper>
  );
}

/** Fetched when the screen opens and on refresh: it watches the cluster for a second. */
function Recommendations() {
  const t = useTranslations('energy');
  const { watts } = useEnergyWords();
  const { reason: inWords } = useWords();
  const { data, error, fetching, refresh } = usePolledQuery({ query: RecommendationsQuery });
  const found = data?.energyRecommendations;
  return (
    <Section
      title={t('recommendations')}
      aside={
        <Button size="xs" variant="default" onClick={refresh} loading={fetching}>
          {t('refresh')}
        </Button>
      }
    >
      {!found && <Awaited error={error} onRetry={refresh} height={48} />}
      {found && (
        <Stack gap="sm" align="flex-start">
          {found.recommendations.length === 0 ? (
            <Text size="sm">{t('nothingMore')}</Text>
          ) : (
            <>
              <List size="sm" spacing={4}>
                {found.recommendations.map((each) => (
                  <List.Item key={each.node}>
                    <b>{t('wouldSave', { node: each.node, watts: watts(each.savedWatts) })}</b>{' '}
                    {t('moves', { count: each.moves })} · {inWords(each.reason, each.why?.code)}
                  </List.Item>
                ))}
              </List>
              <ActionButton
                icon={IconRoute}
                iconSize={18}
                component={Link}
                href="/plans?kind=consolidate"
                variant="light"
              >
                {t('toPlan')}
              </ActionButton>
            </>
          )}
          <Rejected title={t('rejected', { count: found.rejected.length })} of={found.rejected} />
        </Stack>
      )}
    </Section>
  );
}

function ByNode({ nodes }: { nodes: Report['nodes'] }) {
  const t = useTranslations('energy');
  const tNode = useTranslations('node');
  const { watts, kWh } = useEnergyWords();
  if (nodes.length === 0) return null;
  const sorted = [...nodes].sort((a, b) => byName(a.node, b.node));
  return (
    <Section title={t('byNode')}>
      <Table heads={[t('node'), t('power'), t('now'), t('today'), t('month'), t('saved'), t('source')]}>
        {sorted.map((each) => (
          <tr key={each.node} className={each.state === 'off' ? 'hatched' : undefined}>
            <th scope="row">
              <NodeLink name={each.node} />
            </th>
            <td>
              <StateBadge state={each.state} size="xs" />
            </td>
            <td className="figure">{watts(each.watts)}</td>
            <td className="figure">{kWh(each.todayKWh)}</td>
            <td className="figure">{kWh(each.monthKWh)}</td>
            <td className="figure">{kWh(each.savedKWh)}</td>
            <td>{tNode(`sources.${each.source}`)}</td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}

function ByDepartment({ report }: { report: Report }) {
  const t = useTranslations('energy');
  const { kWh } = useEnergyWords();
  const format = useFormatter();
  const viewer = useViewer();
  const total = report.tenants.reduce((sum, { monthKWh }) => sum + monthKWh, 0) + report.unallocatedKWh;
  const part = (value: number) =>
    total > 0
      ? format.number(value / total, { style: 'percent', minimumFractionDigits: 1, maximumFractionDigits: 1 })
      : '–';
  const departments = [...report.tenants].sort((a, b) => byName(a.tenant, b.tenant));
  const drvms = [...report.drvms].sort((a, b) => byName(`${a.tenant}/${a.drvm}`, `${b.tenant}/${b.drvm}`));
  return (
    <Section title={t('byDepartment')}>
      {departments.length === 0 && drvms.length === 0 ? (
        <Alert color="gray">{t('nothingYet')}</Alert>
      ) : (
        <Table heads={[t('department'), 'DRVM', t('today'), t('month'), t('part')]}>
          {departments.flatMap((department) => [
            <tr key={department.tenant} style={{ fontWeight: 600 }}>
              <th scope="row">{department.tenant}</th>
              <td>{t('all')}</td>
              <td className="figure">{kWh(department.todayKWh)}</td>
              <td className="figure">{kWh(department.monthKWh)}</td>
              <td className="figure">{part(department.monthKWh)}</td>
            </tr>,
            ...drvms
              .filter(({ tenant }) => tenant === department.tenant)
              .map((each) => (
                <tr key={`${each.tenant}/${each.drvm}`}>
                  <td />
                  <td>{each.drvm}</td>
                  <td className="figure">{kWh(each.todayKWh)}</td>
                  <td className="figure">{kWh(each.monthKWh)}</td>
                  <td className="figure">{part(each.monthKWh)}</td>
                </tr>
              )),
          ])}
          {viewer.tenant === null && (
            <tr>
              <th scope="row">{t('unallocated')}</th>
              <td />
              <td className="figure">–</td>
              <td className="figure">{kWh(report.unallocatedKWh)}</td>
              <td className="figure">{part(report.unallocatedKWh)}</td>
            </tr>
          )}
        </Table>
      )}
    </Section>
  );
}
