'use client';
import { Anchor, Breadcrumbs, Group, List, Skeleton, Stack, Text, Title } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { NodeQuery } from '@/graphql/cluster';
import { NodePowerQuery, NodeRulesQuery } from '@/graphql/node';
import { OperationsQuery } from '@/graphql/operations';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { LiveBadge } from '@/parts/live-badge';
import { LoanNote } from '@/parts/loan-note';
import { MetricMeters } from '@/parts/metric-meters';
import { Section } from '@/parts/section';
import { Detail, Fact, Note } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Table } from '@/parts/table';
import { Tag } from '@/parts/tag';
import { useClusterMap } from '@/parts/use-cluster-map';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { seesPower, useViewer } from '@/session/session';
import { FailurePanel } from './failure-panel';
import { HealthPanel } from './health-panel';
import { NodeActions } from './node-actions';

const REFRESH_MS = 3_000;
const OPERATIONS_LOOKED_AT = 50;
const DevicesPanel = dynamic(() => import('../devices-panel'), { ssr: false });
const HistoryPanel = dynamic(() => import('@/parts/history-panel'), {
  ssr: false,
  loading: () => <Skeleton h={300} />,
});

export function NodeScreen({ name }: { name: string }) {
  const t = useTranslations('node');
  const tCluster = useTranslations('cluster');
  const tShell = useTranslations('shell');
  const format = useFormatter();
  const { amount } = useAmounts();
  const moment = useMoment();
  const translate = useErrorText();
  const { data, error, refresh } = usePolledQuery({ query: NodeQuery, variables: { name } });
  const { map, updatedAt } = useClusterMap({ words: name });
  const viewer = useViewer();
  const maySeePower = seesPower(viewer);
  const powered = usePolledQuery(
    { query: NodePowerQuery, variables: { node: name }, pause: !maySeePower },
    REFRESH_MS,
  );
  const asked = usePolledQuery(
    { query: OperationsQuery, variables: { first: OPERATIONS_LOOKED_AT } },
    REFRESH_MS,
  );
  const ruled = usePolledQuery({ query: NodeRulesQuery, variables: { node: name } }, REFRESH_MS);

  if (!data) return <Awaited error={error} onRetry={refresh} height={320} />;
  if (!data.node)
    return <Empty title={t('none', { name })} hint={t('noneHint')} href="/" action={t('toCluster')} />;
  const detail = data.node;
  const node = map?.nodes.find((each) => each.id === detail.id) ?? detail;
  const power = powered.data?.nodePower ?? null;
  const rules = ruled.data?.nodeRules ?? null;
  const watts = (value: number) => `${format.number(value, { maximumFractionDigits: 1 })} W`;

  return (
    <Stack gap="lg">
      <Breadcrumbs>
        <Anchor component={Link} href={maySeePower ? '/nodes' : '/'}>
          {maySeePower ? tShell('nodes') : tCluster('title')}
        </Anchor>
        <Text>{name}</Text>
      </Breadcrumbs>
      <Group justify="space-between">
        <Group gap="sm">
          <Title order={1} fz={26}>
            {name}
          </Title>
          <StateBadge state={node.state} size="md" />
        </Group>
        <Group>
          <LiveBadge updatedAt={updatedAt} />
          {viewer.role === 'supra-admin' && (
            <NodeActions
              name={name}
              state={node.state}
              power={power?.state ?? null}
              hasDriver={power !== null && power.driver !== 'none'}
              probation={rules?.probation ?? null}
              onChanged={() => {
                for (const query of [{ refresh }, powered, ruled]) query.refresh();
              }}
            />
          )}
        </Group>
      </Group>
      {maySeePower && <FailurePanel node={name} mayAct={viewer.role === 'supra-admin'} />}
      <HealthPanel node={name} />
      <MetricMeters capacity={node.capacity} allocated={node.allocated} used={node.used} />
      <Section title={t('slices')}>
        {node.slices.length === 0 ? (
          <Note>{t('noSlices')}</Note>
        ) : (
          <Table
            heads={[
              t('drvm'),
              t('department'),
              tCluster('metrics.cpu'),
              tCluster('metrics.memoryMiB'),
              tCluster('metrics.diskGiB'),
              t('processes'),
              t('state'),
            ]}
          >
            {node.slices.map((slice) => (
              <tr key={slice.id}>
                <td>
                  <DrvmLink name={slice.drvm} id={slice.drvmId} />
                </td>
                <td>{slice.tenant}</td>
                <td className="figure">
                  {amount('cpu', slice.cpu)}
                  <LoanNote slice={slice} />
                </td>
                <td className="figure">{amount('memoryMiB', slice.memoryMiB)}</td>
                <td className="figure">{amount('diskGiB', slice.diskGiB)}</td>
                <td className="figure">{slice.processes}</td>
                <td>
                  <StateBadge state={slice.state} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Section>
      <HistoryPanel
        subject={{ node: name }}
        operations={(asked.data?.operations.nodes ?? []).filter(({ subject }) => subject === `node/${name}`)}
      />
      {maySeePower && (
        <Section title={t('power')}>
          {!power ? (
            <Awaited error={powered.error} onRetry={powered.refresh} height={80} />
          ) : (
            <Table isFacts>
              <Fact name={t('state')}>
                <Group gap="xs">
                  <StateBadge state={power.state} />
                  <Text size="sm">{translate(power.reasonText ?? power.reason)}</Text>
                </Group>
              </Fact>
              <Fact name={t('draw')}>
                {t('drawWords', {
                  watts: watts(power.watts),
                  idle: watts(power.idleWatts),
                  full: watts(power.fullWatts),
                  source: t(`sources.${power.source}`),
                })}
              </Fact>
              <Fact name={t('driver')}>{power.driver === 'none' ? t('noDriver') : power.driver}</Fact>
              <Fact name={t('automatic')}>{t(power.automatic ? 'automaticYes' : 'automaticNo')}</Fact>
            </Table>
          )}
        </Section>
      )}
      {rules && (
        <Section title={t('rules')}>
          <Table isFacts>
            <Fact name={t('place')}>
              {rules.site || rules.rack ? [rules.site, rules.rack].filter(Boolean).join(' / ') : t('noPlace')}
            </Fact>
            <Fact name={t('taints')}>
              <Tags words={rules.taints} color="orange" none={t('noTaints')} />
            </Fact>
            <Fact name={t('traits')}>
              <Tags words={[...rules.set, ...rules.found]} color="blue" none={t('noLabels')} />
            </Fact>
            <Fact name={t('burnIn')}>
              <Stack gap={4} align="flex-start">
                <Group gap="xs">
                  <StateBadge state={rules.probation} />
                  {rules.checkedAt && <Detail>{moment(rules.checkedAt)}</Detail>}
                </Group>
                {rules.checks.length > 0 && (
                  <details>
                    <summary>{t('checks', { count: rules.checks.length })}</summary>
                    <List size="sm" mt={4}>
                      {rules.checks.map((check) => (
                        <List.Item key={check.name}>
                          <b>{check.name}</b>: {t(check.passed ? 'passed' : 'notPassed')} ·{' '}
                          {translate(check.detailText ?? check.detail)}
                        </List.Item>
                      ))}
                    </List>
                  </details>
                )}
              </Stack>
            </Fact>
          </Table>
        </Section>
      )}
      <Section title={t('about')}>
        <Table isFacts>
          <Fact name={t('agent')}>{node.agentVersion}</Fact>
          {node.containerVersions.length > 0 && (
            <Fact name={t('containerVersions')}>{node.containerVersions.join(', ')}</Fact>
          )}
          <Fact name={t('lastSeen')}>{node.lastSeenAt ? moment(node.lastSeenAt) : t('never')}</Fact>
          {detail.kinds?.map(({ kind, isOffered, notes, noteTexts }) => (
            <Fact key={kind} name={t('drvmsOfKind', { kind })}>
              <div>{t(isOffered ? 'offered' : 'notOffered')}</div>
              {(noteTexts ?? notes).map(translate).map((note) => (
                <Text key={note} size="sm" c="dimmed">
                  {note}
                </Text>
              ))}
            </Fact>
          ))}
          <Fact name={t('isolation')}>
            <details>
              <summary>{t('isolationDetails')}</summary>
              {detail.isolationTexts.map(translate).map((part) => (
                <div key={part}>{part}</div>
              ))}
            </details>
          </Fact>
          <Fact name={t('labels')}>
            {detail.labels.map(({ key, value }) => `${key}=${value}`).join(', ') || t('noLabels')}
          </Fact>
        </Table>
      </Section>
      {detail.interfaces.length > 0 && (
        <Section title={t('interfaces')}>
          <Table heads={[t('name'), t('addresses'), t('speed'), t('state')]}>
            {detail.interfaces.map((each) => (
              <tr key={each.name}>
                <td>{each.name}</td>
                <td>{each.addresses.join(', ')}</td>
                <td className="numeric">{each.speedMbps ? `${each.speedMbps} Mbit/s` : '–'}</td>
                <td>{each.state}</td>
              </tr>
            ))}
          </Table>
        </Section>
      )}
      <DevicesPanel node={name} />
    </Stack>
  );
}

function Tags({ words, color, none }: { words: string[]; color: string; none: string }) {
  if (words.length === 0) return none;
  return (
    <Group gap={6}>
      {words.map((word) => (
        <Tag key={word} color={color}>
          {word}
        </Tag>
      ))}
    </Group>
  );
}
