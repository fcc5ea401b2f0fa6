'use client';
import { Text } from '@mantine/core';
import { IconPlayerPause, IconPlayerPlay, IconPlayerSkipForward, IconTrash } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import type { SchedulesQuery as QueryData } from '@/gen/graphql';
import {
  ChangeScheduleMutation,
  DeleteScheduleMutation,
  RunScheduleMutation,
  SchedulesQuery,
} from '@/graphql/schedules';
import { useErrorText } from '@/i18n/use-error-text';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListHead } from '@/parts/list-head';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { notifyDone, notifyFailure, notifyOutcome } from '@/parts/notify';
import { MenuCell } from '@/parts/row-menu';
import { Detail, Note } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { ScheduleDialog } from './schedule-dialog';

const SHOWN = 200;
const REFRESH_MS = 15_000;
type Schedule = QueryData['schedules']['nodes'][number];

/** Plans that are made and carried out by themselves, at given times. */
export default function SchedulesPanel({ nodes }: { nodes: readonly string[] }) {
  const t = useTranslations('schedules');
  const tPlans = useTranslations('plans');
  const moment = useMoment();
  const translate = useErrorText();
  const viewer = useViewer();
  const { data, error, refresh } = usePolledQuery(
    { query: SchedulesQuery, variables: { first: SHOWN } },
    REFRESH_MS,
  );
  const [isMaking, setMaking] = useState(false);
  const [removed, setRemoved] = useState<Schedule | null>(null);
  const [, change] = useMutation(ChangeScheduleMutation);
  const [, run] = useMutation(RunScheduleMutation);
  const [, remove] = useMutation(DeleteScheduleMutation);
  const mayChange = viewer.role === 'supra-admin';
  const schedules = data?.schedules.nodes;
  const report = (asked: Promise<{ error?: CombinedError }>, notice: string) =>
    notifyOutcome(asked, t('failed'), notice).then(refresh);
  const runNow = async (name: string): Promise<void> => {
    const { data: response, error: refusal } = await run({ name });
    const { lastOutcome, lastDetailText, lastDetail = '' } = response?.runSchedule ?? {};
    const detail = translate(lastDetailText ?? lastDetail);
    if (refusal || lastOutcome === 'refused') notifyFailure(t('notRun', { name }), refusal ?? detail);
    else notifyDone(t(lastOutcome === 'nothing-to-do' ? 'hadNothingToDo' : 'ran', { name }), detail);
    refresh();
  };
  return (
    <>
      <ListHead title={t('title')} create={t('create')} onCreate={mayChange && (() => setMaking(true))} />
      {!schedules ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : schedules.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('title')}
          heads={[t('name'), t('plan'), t('when'), t('next'), t('last'), mayChange ? t('actions') : null]}
        >
          {schedules.map((schedule) => {
            const { name, kind, node, cron, timeZone, enabled, lastRunAt, lastOutcome, lastDetail } =
              schedule;
            return (
              <tr key={schedule.id}>
                <th scope="row">{name}</th>
                <td>
                  {tPlans.has(`kinds.${kind}`) ? tPlans(`kinds.${kind}`) : kind}
                  {node && ` · ${node}`}
                </td>
                <td>
                  <Text size="sm" ff="monospace">
                    {cron}
                  </Text>
                  <Detail>{timeZone}</Detail>
                </td>
                <td className="numeric">
                  {!enabled ? t('stopped') : schedule.nextRuns[0] ? moment(schedule.nextRuns[0]) : t('never')}
                </td>
                <td>
                  {lastRunAt ? moment(lastRunAt) : t('never')}
                  {lastOutcome && (
                    <Detail>
                      {[
                        t.has(`outcomes.${lastOutcome}`) ? t(`outcomes.${lastOutcome}`) : lastOutcome,
                        translate(schedule.lastDetailText ?? lastDetail),
                      ]
                        .filter(Boolean)
                        .join(': ')}
                    </Detail>
                  )}
                </td>
                {mayChange && (
                  <MenuCell label={t('actionsOf', { name })}>
                    <MenuItem icon={IconPlayerSkipForward} onClick={() => runNow(name)}>
                      {t('run')}
                    </MenuItem>
                    <MenuItem
                      icon={enabled ? IconPlayerPause : IconPlayerPlay}
                      onClick={() =>
                        report(
                          change({ name, input: { enabled: !enabled } }),
                          t(enabled ? 'isStopped' : 'isStarted', { name }),
                        )
                      }
                    >
                      {t(enabled ? 'stop' : 'start')}
                    </MenuItem>
                    <MenuItem isDanger icon={IconTrash} onClick={() => setRemoved(schedule)}>
                      {t('remove')}
                    </MenuItem>
                  </MenuCell>
                )}
              </tr>
            );
          })}
        </ListTable>
      )}
      {isMaking && <ScheduleDialog nodes={nodes} onClose={() => setMaking(false)} onDone={refresh} />}
      {removed && (
        <ConfirmDialog
          title={t('removeOf', { name: removed.name })}
          what={t('removeWhat')}
          does={t('remove')}
          act={() => remove({ name: removed.name })}
          onClose={() => setRemoved(null)}
          onDone={refresh}
        />
      )}
    </>
  );
}
