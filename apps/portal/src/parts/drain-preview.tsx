'use client';
import { Alert, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useEffect } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { PreviewDrainMutation } from '@/graphql/node';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from './amounts';
import { Outages } from './outages';
import { Note } from './small';
import { Table } from './table';
import { Tag } from './tag';
import { Trouble } from './trouble';
import { useWords } from './use-words';

type Drvm = Gql.PreviewDrainMutation['previewDrain']['drvms'][number];

const MAX_TASKS_SHOWN = 10;

/** What a drain would move and what would stay, from a check of the node's tasks. */
export function DrainPreview({
  node,
  saveJobs,
  suspend,
}: {
  node: string;
  saveJobs: boolean;
  suspend: boolean;
}): ReactNode {
  const t = useTranslations('nodeActions.preview');
  const { duration } = useAmounts();
  const [{ data, error, fetching }, check] = useMutation(PreviewDrainMutation);
  useEffect(() => void check({ name: node, saveJobs, suspend }), [check, node, saveJobs, suspend]);
  if (error) return <Trouble error={error} onRetry={() => check({ name: node, saveJobs, suspend })} />;
  if (!data || fetching) return <Note>{t('checking')}</Note>;
  const { drvms, isComplete, seconds } = data.previewDrain;
  if (drvms.length === 0) return <Note>{t('empty')}</Note>;
  return (
    <>
      <Alert color={isComplete ? 'teal' : 'orange'} role="note">
        {isComplete
          ? t(drvms.some(({ parking }) => parking) ? 'completeWithParking' : 'complete', {
              time: duration(Math.max(1, Math.round(seconds)) * 1_000),
            })
          : t('incomplete', { count: drvms.filter(({ stays }) => stays).length })}
      </Alert>
      <Table heads={['DRVM', t('outcome'), t('tasks')]}>
        {drvms.map((drvm) => (
          <DrvmRow key={drvm.id} drvm={drvm} />
        ))}
      </Table>
      <Outages of={drvms.flatMap(({ outages }) => outages)} />
    </>
  );
}

function DrvmRow({ drvm }: { drvm: Drvm }): ReactNode {
  const t = useTranslations('nodeActions.preview');
  const { duration } = useAmounts();
  const { rejection: inWords } = useWords();
  const translate = useErrorText();
  const tasks = drvm.tasks.toSorted(
    (a, b) => Number(!!a.to) - Number(!!b.to) || Number(a.isSaved) - Number(b.isSaved),
  );
  return (
    <tr>
      <th scope="row" style={{ minWidth: '14ch' }}>
        {drvm.name}
        <Note>{[drvm.tenant, drvm.owner].filter(Boolean).join(' · ')}</Note>
      </th>
      <td>
        <Tag color={drvm.stays ? 'orange' : 'teal'}>
          {drvm.stays
            ? t('stays')
            : drvm.parking
              ? t(drvm.parking === 'suspend' ? 'suspended' : 'parked')
              : t('moves', { nodes: drvm.to.join(', ') || '–' })}
        </Tag>
        {drvm.reasons.map((each) => (
          <Note key={`${each.what}/${each.reason}`}>{inWords(each)}</Note>
        ))}
        {drvm.savedJobs.slice(0, MAX_TASKS_SHOWN).map((job) => (
          <Note key={job.job}>{t('savedJob', { ...job, job: String(job.job) })}</Note>
        ))}
        {drvm.savedJobs.length > MAX_TASKS_SHOWN && (
          <Note>{t('more', { count: drvm.savedJobs.length - MAX_TASKS_SHOWN })}</Note>
        )}
        {drvm.unfitJobs.slice(0, MAX_TASKS_SHOWN).map((job) => (
          <Note key={job.job}>{t('unfitJob', { ...job, job: String(job.job) })}</Note>
        ))}
      </td>
      <td style={{ overflowWrap: 'anywhere' }}>
        {tasks.length === 0 && t('noTasks')}
        {tasks
          .slice(0, MAX_TASKS_SHOWN)
          .map(({ pid, command, user, to, pauseMs, obstacle, obstacleText, isSaved }) => (
            <div key={pid}>
              <Text size="sm" ff="monospace" lineClamp={1}>
                {pid} {command}
              </Text>
              <Note>
                {user && `${user} · `}
                {to
                  ? t('pause', { node: to, pause: duration(Math.max(1, pauseMs ?? 0)) })
                  : t(isSaved ? 'saved' : 'stays')}
                {obstacle && `: ${translate(obstacleText ?? obstacle)}`}
              </Note>
            </div>
          ))}
        {tasks.length > MAX_TASKS_SHOWN && (
          <Note>{t('more', { count: tasks.length - MAX_TASKS_SHOWN })}</Note>
        )}
      </td>
    </tr>
  );
}
