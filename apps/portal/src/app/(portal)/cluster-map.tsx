'use client';
import { Anchor, Paper, VisuallyHidden } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type CSSProperties, memo } from 'react';
import type { ClusterFieldsFragment } from '@/gen/graphql';
import { type Metric, share, useAmounts } from '@/parts/amounts';
import Link from '@/parts/link';
import { DrvmLink, drvmHref, NodeLink } from '@/parts/links';
import { LoanNote } from '@/parts/loan-note';
import { Meter } from '@/parts/meter';
import { Detail, Note } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Table } from '@/parts/table';
import classes from './cluster-map.module.css';
import { drvmsOf } from './drvms-of';

type Slice = ClusterFieldsFragment['slices'][number];

/** Pixels, before the columns share what is left of the screen. */
const HEAD_WIDTH = 340;
const DRVM_WIDTH = 150;
/** A department's stopped DRVMs share a column from this many on. */
const MIN_GROUP = 3;

/** Measured use of a slice; disk is not measured slice by slice. */
const usedOf = (slice: Slice, metric: Metric): number =>
  metric === 'cpu' ? slice.usedCpu : metric === 'memoryMiB' ? slice.usedMemoryMiB : 0;

/**
 * The signature of DRVS: nodes down, DRVMs across; a DRVM is a column that crosses many nodes, a node a row that
 * serves many DRVMs. A real table, so that it reads aloud row by row. Fifty nodes and a hundred DRVMs are five thousand
 * cells: each is drawn again only when its content has changed.
 */
export const ClusterMap = memo(function ClusterMap({
  nodes,
  metric,
}: {
  nodes: ClusterFieldsFragment[];
  metric: Metric;
}) {
  const t = useTranslations('cluster');
  const drvms = drvmsOf(nodes);
  const awake = new Set(
    nodes.flatMap(({ slices }) =>
      slices.filter(({ state }) => state !== 'stopped').map(({ drvmId }) => drvmId),
    ),
  );
  const stopped = Map.groupBy(
    drvms.filter(({ id }) => !awake.has(id)),
    ({ tenant }) => tenant,
  );
  const groups = [...stopped].filter(([, { length }]) => length >= MIN_GROUP);
  const columns = drvms.filter(
    ({ id, tenant }) => awake.has(id) || !groups.some(([name]) => name === tenant),
  );
  const versions = new Set(nodes.flatMap((node) => [node.agentVersion, ...node.containerVersions]));
  return (
    <Paper
      className="card"
      radius="md"
      style={{ overflow: 'auto' }}
      tabIndex={0}
      role="region"
      aria-label={t('map')}
    >
      <Table
        className={classes.map}
        style={
          {
            '--map-width': `${HEAD_WIDTH + DRVM_WIDTH * (columns.length + groups.length)}px`,
          } as CSSProperties
        }
        isOnCard
        isLoose
        caption={t('legend')}
        head={
          <tr>
            <th scope="col" className={classes.corner}>
              {t('node')}
            </th>
            <th scope="col" className={classes.whole}>
              {t('wholeNode')}
              <Detail>{t('usedAllocatedTotal')}</Detail>
            </th>
            {columns.map((drvm) => (
              <DrvmHead key={drvm.id} {...drvm} />
            ))}
            {groups.map(([tenant, { length }]) => (
              <th key={tenant} scope="col">
                <Anchor
                  inherit
                  component={Link}
                  href={`/drvms?${new URLSearchParams({ q: tenant, state: 'stopped' })}`}
                >
                  {t('stoppedGroup', { count: length })}
                </Anchor>
                <Detail>{tenant}</Detail>
              </th>
            ))}
          </tr>
        }
      >
        {nodes.map((node) => {
          const isUp = node.state === 'up';
          const slices = new Map(node.slices.map((slice) => [slice.drvmId, slice]));
          return (
            <tr key={node.id} className={isUp ? undefined : 'hatched'}>
              <NodeHead
                name={node.name}
                state={node.state}
                agent={versions.size > 1 ? node.agentVersion : null}
                containers={node.containerVersions.join(', ')}
              />
              <WholeNode
                metric={metric}
                isUp={isUp}
                capacity={node.capacity[metric]}
                allocated={node.allocated[metric]}
                used={node.used[metric]}
              />
              {columns.map(({ id }) => {
                const slice = slices.get(id);
                if (!slice) return <Nothing key={id} />;
                return <Cell key={id} slice={slice} node={node.name} isUp={isUp} metric={metric} />;
              })}
              {groups.map(([tenant, members]) => {
                const count = members.filter(({ id }) => slices.has(id)).length;
                return count === 0 ? (
                  <Nothing key={tenant} />
                ) : (
                  <td key={tenant}>{t('stoppedGroup', { count })}</td>
                );
              })}
            </tr>
          );
        })}
      </Table>
    </Paper>
  );
});

const DrvmHead = memo(function DrvmHead({ id, name, tenant }: { id: string; name: string; tenant: string }) {
  return (
    <th scope="col">
      <DrvmLink name={name} id={id} fw={600} />
      <Detail>{tenant}</Detail>
    </th>
  );
});

const NodeHead = memo(function NodeHead({
  name,
  state,
  agent,
  containers,
}: {
  name: string;
  state: string;
  /** Its version; null while the whole cluster has one. */
  agent: string | null;
  containers: string;
}) {
  const t = useTranslations('cluster');
  return (
    <th scope="row" className={classes.corner}>
      <NodeLink name={name} fw={600} />
      <div>
        <StateBadge state={state} size="xs" />
      </div>
      {agent !== null && (
        <Detail>
          {agent}
          {containers && ` (${t('containerVersions', { versions: containers })})`}
        </Detail>
      )}
    </th>
  );
});

const WholeNode = memo(function WholeNode({
  isUp,
  ...amounts
}: {
  isUp: boolean;
  metric: Metric;
  capacity: number;
  allocated: number;
  used: number;
}) {
  const t = useTranslations('cluster');
  return (
    <td>
      {isUp ? (
        <Meter label={t('usedAllocatedTotal')} isLabelAbove {...amounts} />
      ) : (
        <Note>{t('noMeasure')}</Note>
      )}
    </td>
  );
});

const Nothing = memo(function Nothing() {
  const t = useTranslations('cluster');
  return (
    <td className={classes.nothing}>
      <span role="img" aria-label={t('nothingHere')}>
        ·
      </span>
    </td>
  );
});

interface CellProps {
  slice: Slice;
  node: string;
  isUp: boolean;
  metric: Metric;
}
const isSame = (before: CellProps, after: CellProps): boolean =>
  before.isUp === after.isUp &&
  before.metric === after.metric &&
  Object.entries(before.slice).every(([name, value]) => after.slice[name as keyof Slice] === value);

/** What a DRVM has of a node. */
const Cell = memo(function Cell({ slice, node, isUp, metric }: CellProps) {
  const t = useTranslations('cluster');
  const { amount } = useAmounts();
  const used = usedOf(slice, metric);
  return (
    <td>
      <Link
        href={drvmHref(slice.drvm, slice.drvmId)}
        className={classes.cell}
        data-state={slice.state}
        style={{ '--heat': isUp ? share(used, slice[metric]) : 0 } as CSSProperties}
      >
        <VisuallyHidden>{t('cell', { drvm: slice.drvm, node })} </VisuallyHidden>
        <span className={classes.name} aria-hidden>
          {slice.drvm}
        </span>
        <span className={classes.amount}>{amount(metric, slice[metric])}</span>
        <span className={classes.detail}>
          {metric !== 'diskGiB' && <span>{t('inUse', { used: amount(metric, used) })}</span>}
          <span>{t('processes', { count: slice.processes })}</span>
        </span>
        {metric === 'cpu' && <LoanNote slice={slice} color="inherit" />}
        {slice.state !== 'running' && <StateBadge state={slice.state} size="xs" />}
      </Link>
    </td>
  );
}, isSame);
