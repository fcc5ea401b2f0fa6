'use client';
import { Alert, Group, List, Paper, SegmentedControl, Stack, Text } from '@mantine/core';
import { IconAlertTriangle, IconCircleCheck, IconRoute, IconServer2 } from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import type { SupposedClusterFieldsFragment, WhatIfInput, WhatIfQuery } from '@/gen/graphql';
import { METRICS, type Metric, useAmounts } from '@/parts/amounts';
import { ActionButton } from '@/parts/buttons';
import Link from '@/parts/link';
import { Meter } from '@/parts/meter';
import { ScrollBox } from '@/parts/scroll-box';
import { Heading } from '@/parts/small';
import { Table } from '@/parts/table';
import { Tag } from '@/parts/tag';
import { useWords } from '@/parts/use-words';

const HOURS_OF_MONTH = 730;
const sumOf = (
  { nodes }: SupposedClusterFieldsFragment,
  kind: 'capacity' | 'allocated' | 'used',
  metric: Metric,
): number => nodes.filter(({ state }) => state === 'up').reduce((sum, node) => sum + node[kind][metric], 0);

/** What would be, beside what is: figures, what would not be right, the nodes, and how to bring it about. */
export function Supposed({ asked, found }: { asked: WhatIfInput; found: WhatIfQuery['whatIf'] }) {
  const t = useTranslations('whatIf');
  const tPlans = useTranslations('plans');
  const tMetrics = useTranslations('cluster.metrics');
  const tCluster = useTranslations('cluster');
  const format = useFormatter();
  const { reason: inWords, named } = useWords();
  const trouble = (what: string, rule: string, english: string): string => {
    const words = named(`reasons.${rule}`, '');
    return words === '' ? english : `${what}: ${words}`;
  };
  const { amount, amounts } = useAmounts();
  const [metric, setMetric] = useState<Metric>('cpu');
  const { before, after, steps, violations, plans } = found;
  const number = (value: number, digits = 0) => format.number(value, { maximumFractionDigits: digits });
  const rows: [string, (cluster: SupposedClusterFieldsFragment) => string][] = [
    [t('nodesOn'), ({ nodesOn }) => number(nodesOn)],
    ...METRICS.slice(0, 2).map((each): [string, (cluster: SupposedClusterFieldsFragment) => string] => [
      `${tMetrics(each)} · ${tCluster('usedAllocatedTotal')}`,
      (cluster) =>
        amounts(each, [
          sumOf(cluster, 'used', each),
          sumOf(cluster, 'allocated', each),
          sumOf(cluster, 'capacity', each),
        ]),
    ]),
    [t('waiting'), ({ strain }) => number(strain, 1)],
    [t('watts'), ({ watts }) => `${number(watts)} W`],
    [t('month'), ({ watts }) => `${number((watts * HOURS_OF_MONTH) / 1000)} kWh`],
  ];
  const gone = before.nodes.filter(({ name }) => !after.nodes.some((node) => node.name === name));
  const [drvm] = asked.addDrvms ?? [];
  return (
    <Paper
      className="card"
      p="lg"
      radius="md"
      component="section"
      aria-label={t('result')}
      aria-live="polite"
    >
      <Stack gap="lg">
        {violations.length === 0 ? (
          <Alert color="teal" icon={<IconCircleCheck aria-hidden />}>
            <Text fw={600}>{t('fine')}</Text>
          </Alert>
        ) : (
          <Alert color="orange" icon={<IconAlertTriangle aria-hidden />}>
            <Text fw={600}>{t('trouble', { count: violations.length })}</Text>
            <List size="sm">
              {violations.map(({ what, rule, reason }) => (
                <List.Item key={`${what} ${reason}`}>{trouble(what, rule, reason)}</List.Item>
              ))}
            </List>
          </Alert>
        )}
        <ScrollBox label={t('result')}>
          <Table heads={[t('measure'), t('now'), t('then')]}>
            {rows.map(([name, words]) => {
              const [now, then] = [words(before), words(after)];
              return (
                <tr key={name}>
                  <th scope="row">{name}</th>
                  <td className="numeric">{now}</td>
                  <td className="numeric">{now === then ? then : <b>{then}</b>}</td>
                </tr>
              );
            })}
          </Table>
        </ScrollBox>
        <Group justify="space-between">
          <Heading>{t('map')}</Heading>
          <SegmentedControl
            aria-label={tCluster('metric')}
            size="xs"
            value={metric}
            onChange={(value) => setMetric(value as Metric)}
            data={METRICS.map((each) => ({ value: each, label: tMetrics(each) }))}
          />
        </Group>
        <ScrollBox label={t('map')}>
          <Table isLoose heads={[tCluster('node'), t('now'), t('then'), 'DRVM']}>
            {[...after.nodes, ...gone].map((node) => {
              const was = before.nodes.find(({ name }) => name === node.name);
              const isGone = gone.includes(node);
              const meter = (each: typeof node | undefined) =>
                each?.state === 'up' && (
                  <Meter
                    metric={metric}
                    label={tCluster('usedAllocatedTotal')}
                    capacity={each.capacity[metric]}
                    allocated={each.allocated[metric]}
                    used={each.used[metric]}
                  />
                );
              return (
                <tr key={node.name} className={isGone || node.state !== 'up' ? 'hatched' : undefined}>
                  <th scope="row">
                    {node.name} {node.isNew && <Tag color="teal">{t('new')}</Tag>}
                    {isGone && <Tag color="gray">{t('gone')}</Tag>}
                  </th>
                  <td style={{ minWidth: 180 }}>{meter(was)}</td>
                  <td style={{ minWidth: 180 }}>{!isGone && meter(node)}</td>
                  <td>
                    {!isGone &&
                      node.slices.map(({ drvm: name, allocated }) => (
                        <Text key={name} size="sm" className="numeric">
                          {name} · {amount(metric, allocated[metric])}
                        </Text>
                      ))}
                  </td>
                </tr>
              );
            })}
          </Table>
        </ScrollBox>
        {steps.length > 0 && (
          <details>
            <summary>{t('steps', { count: steps.length })}</summary>
            <List type="ordered" size="sm" mt="xs">
              {steps.map(({ action, drvm: moved, node, from, to, reason, why }, place) => (
                // biome-ignore lint/suspicious/noArrayIndexKey: the steps never change their order
                <List.Item key={place}>
                  <b>
                    {tPlans.has(`actions.${action}`)
                      ? tPlans(`actions.${action}`, {
                          drvm: moved ?? '',
                          pid: 0,
                          node: node ?? '',
                          from: from ?? '',
                          to: to ?? '',
                        })
                      : action}
                  </b>{' '}
                  {inWords(reason, why.code)}
                </List.Item>
              ))}
            </List>
          </details>
        )}
        {(plans.length > 0 || drvm || (asked.addNodes ?? []).length > 0) && (
          <div>
            <Heading>{t('make')}</Heading>
            <Text size="sm" c="dimmed" mb="xs">
              {t('makeHint')}
            </Text>
            <Group>
              {plans.map(({ kind, node }) => (
                <ActionButton
                  icon={IconRoute}
                  iconSize={18}
                  key={`${kind} ${node}`}
                  component={Link}
                  href={`/plans?kind=${kind}${node ? `&node=${encodeURIComponent(node)}` : ''}`}
                  variant="light"
                >
                  {t('plan', { kind: `${tPlans(`kinds.${kind}`)}${node ? ` · ${node}` : ''}` })}
                </ActionButton>
              ))}
              {drvm && (
                <ActionButton
                  icon={IconServer2}
                  iconSize={18}
                  component={Link}
                  href={`/drvms/new?tenant=${drvm.tenant}&cpu=${drvm.cpu}&memory=${drvm.memoryMiB}`}
                  variant="light"
                >
                  {t('createDrvm')}
                </ActionButton>
              )}
            </Group>
            {(asked.addNodes ?? []).length > 0 && (
              <Text size="sm" mt="xs">
                {t('joinNodes')}
              </Text>
            )}
          </div>
        )}
      </Stack>
    </Paper>
  );
}
