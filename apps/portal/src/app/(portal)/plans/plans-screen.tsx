'use client';
import { Alert, Button, Group, NativeSelect, Paper, SegmentedControl, Stack, Text } from '@mantine/core';
import { IconArrowBackUp, IconFlask, IconRoute, IconTool } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import type { PlanFieldsFragment } from '@/gen/graphql';
import { ApplyPlanMutation, MakePlanMutation, PlansQuery, UndoPlanMutation } from '@/graphql/plans';
import { Awaited } from '@/parts/awaited';
import { ActionButton, TextButton } from '@/parts/buttons';
import Link from '@/parts/link';
import { ListTable } from '@/parts/list-table';
import { notifyFailure } from '@/parts/notify';
import { OperationProgress } from '@/parts/operation-progress';
import { ScreenHead } from '@/parts/screen-head';
import { Heading } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Trouble } from '@/parts/trouble';
import { useAddress } from '@/parts/use-address';
import { useNodeNames } from '@/parts/use-cluster-map';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, seesPower, useViewer } from '@/session/session';
import { PlanView } from './plan-view';
import { useGainWords } from './use-gain-words';

const MaintenanceDialog = dynamic(() => import('./maintenance-dialog'), { ssr: false });
const SchedulesPanel = dynamic(() => import('./schedules-panel'), { ssr: false });
/** What a department may plan for its own DRVMs, and what only the whole cluster's administrator may. */
const KINDS_OF_ALL = ['balance'] as const;
const KINDS_OF_SUPRA = ['balance', 'consolidate', 'reallocate', 'drain'] as const;
type Kind = (typeof KINDS_OF_SUPRA)[number];
const SHOWN = 20;

/** Nothing is changed before a plan is seen: what it would do, why, what it costs, and what it leaves and why. */
export function PlansScreen() {
  const t = useTranslations('plans');
  const moment = useMoment();
  const gain = useGainWords();
  const viewer = useViewer();
  const { written, chosen, choose } = useAddress();
  const nodes = useNodeNames();
  const { data, error, refresh } = usePolledQuery({ query: PlansQuery, variables: { first: SHOWN } });
  const [making, make] = useMutation(MakePlanMutation);
  const [applying, apply] = useMutation(ApplyPlanMutation);
  const [undoing, undo] = useMutation(UndoPlanMutation);
  const [plan, setPlan] = useState<PlanFieldsFragment | null>(null);
  const [operation, setOperation] = useState<string | null>(null);
  const [trouble, setTrouble] = useState<CombinedError | null>(null);
  const [isMaintaining, setMaintaining] = useState(false);

  const kinds = viewer.role === 'supra-admin' ? KINDS_OF_SUPRA : KINDS_OF_ALL;
  const kind = chosen<Kind>('kind', kinds);
  const node = written('node');
  const ask = (changes: { kind?: string; node?: string | null }) => {
    choose(changes);
    setPlan(null);
    setTrouble(null);
  };

  const makeIt = async () => {
    setOperation(null);
    setTrouble(null);
    const response = await make({ kind, node: kind === 'drain' ? node : null });
    if (response.error) setTrouble(response.error);
    else setPlan(response.data?.makePlan ?? null);
    refresh();
  };
  const applyIt = async () => {
    if (!plan) return;
    setTrouble(null);
    const response = await apply({ id: plan.id });
    // The usual reason is that the cluster has changed since: beside it is the button that plans anew.
    if (response.error) setTrouble(response.error);
    else setOperation(response.data?.applyPlan.id ?? null);
    refresh();
  };
  /** The way back is a plan too: it is seen before it is carried out. */
  const undoIt = async () => {
    if (!plan) return;
    setTrouble(null);
    const response = await undo({ id: plan.id });
    if (response.error) return notifyFailure(t('undoFailed'), response.error);
    setOperation(null);
    setPlan(response.data?.undoPlan ?? null);
    refresh();
  };
  const mayPlan = mayManageDrvms(viewer.role);

  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        {viewer.role === 'supra-admin' && (
          <Group>
            <ActionButton icon={IconFlask} component={Link} href="/what-if" variant="default">
              {t('whatIf')}
            </ActionButton>
            <ActionButton icon={IconTool} variant="default" onClick={() => setMaintaining(true)}>
              {t('maintain')}
            </ActionButton>
          </Group>
        )}
      </ScreenHead>
      {isMaintaining && <MaintenanceDialog nodes={nodes} onClose={() => setMaintaining(false)} />}
      {mayPlan && (
        <Paper className="card" p="md" radius="md">
          <Stack gap="md" align="flex-start">
            <SegmentedControl
              aria-label={t('kind')}
              data={kinds.map((value) => ({ value, label: t(`kinds.${value}`) }))}
              value={kind}
              onChange={(value) => ask({ kind: value })}
            />
            <Text size="sm" maw={720}>
              {t(`about.${kind}`)}
            </Text>
            <Group align="flex-end">
              {kind === 'drain' && (
                <NativeSelect
                  label={t('node')}
                  data={['', ...nodes]}
                  value={node ?? ''}
                  onChange={(change) => ask({ node: change.currentTarget.value || null })}
                />
              )}
              <ActionButton
                icon={IconRoute}
                iconSize={18}
                onClick={makeIt}
                loading={making.fetching}
                disabled={kind === 'drain' && !node}
              >
                {t('make')}
              </ActionButton>
            </Group>
          </Stack>
        </Paper>
      )}
      {trouble && <Trouble error={trouble} onRetry={makeIt} />}
      {plan && (
        <PlanView plan={plan}>
          {operation && <OperationProgress key={operation} id={operation} />}
          {operation || plan.operation ? (
            mayPlan &&
            plan.kind !== 'undo' && (
              <Group>
                <ActionButton
                  icon={IconArrowBackUp}
                  variant="default"
                  onClick={undoIt}
                  loading={undoing.fetching}
                >
                  {t('undo')}
                </ActionButton>
              </Group>
            )
          ) : plan.steps.length > 0 ? (
            <Group>
              <Button onClick={applyIt} loading={applying.fetching}>
                {t('apply', { count: plan.steps.length })}
              </Button>
              <Button variant="default" onClick={() => setPlan(null)}>
                {t('discard')}
              </Button>
            </Group>
          ) : null}
        </PlanView>
      )}
      <Heading>{t('recent')}</Heading>
      {error && data && <Trouble error={error} />}
      {!data ? (
        <Awaited error={error} onRetry={refresh} height={120} />
      ) : data.plans.nodes.length === 0 ? (
        <Alert color="gray">{t('none')}</Alert>
      ) : (
        <ListTable label={t('recent')} heads={[t('kind'), t('gain'), t('by'), t('at'), t('carriedOut')]}>
          {data.plans.nodes.map((each) => (
            <tr key={each.id}>
              <td>
                <TextButton
                  size="sm"
                  onClick={() => {
                    setOperation(null);
                    setPlan(each);
                  }}
                >
                  {t.has(`kinds.${each.kind}`) ? t(`kinds.${each.kind}`) : each.kind}
                  {each.node && ` · ${each.node}`}
                </TextButton>
              </td>
              <td>{gain(each)}</td>
              <td>{each.requestedBy}</td>
              <td className="numeric">{moment(each.createdAt)}</td>
              <td>{each.operationState ? <StateBadge state={each.operationState} /> : t('no')}</td>
            </tr>
          ))}
        </ListTable>
      )}
      {seesPower(viewer) && <SchedulesPanel nodes={nodes} />}
    </Stack>
  );
}
