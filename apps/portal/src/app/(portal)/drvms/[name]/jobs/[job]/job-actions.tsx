'use client';
import { Button, Group, Stack } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { ControlJobMutation, ProjectsQuery } from '@/graphql/jobs';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { jobHref } from '@/parts/links';
import { Refusal } from '@/parts/refusal';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import type { Job, JobArray, JobDrvm, Report, Script } from './job-types';

const SubmitDialog = dynamic(() => import('../submit-dialog'), { ssr: false });

const FAILURES = ['FAILED', 'TIMEOUT', 'OUT_OF_MEMORY', 'NODE_FAIL'];

export function JobActions({
  drvm,
  job,
  array,
  shownState,
  report,
  script,
  isPrivate,
  onChanged,
}: {
  drvm: JobDrvm;
  job: Job;
  /** Set if `job` stands for this whole array. */
  array: JobArray | undefined;
  /** The state by which the array's page is filtered. */
  shownState: string;
  report: Report;
  script: Script | undefined;
  /** It belongs to another person, whose files the viewer may not read. */
  isPrivate: boolean;
  onChanged: () => void;
}): ReactNode {
  const t = useTranslations('jobs');
  const router = useRouter();
  const access = useDrvmAccess(drvm.id);
  const [{ error }, control] = useMutation(ControlJobMutation);
  const [asked, setAsked] = useState<'cancel' | 'again' | 'suggested' | 'unfinished'>();
  const act = (action: string): ReturnType<typeof control> =>
    control({ drvm: drvm.id, job: job.id, action }).finally(onChanged);
  const isManager = allows(access, 'manage');
  const [{ data }] = useQuery({
    query: ProjectsQuery,
    variables: { drvm: drvm.id },
    pause: isManager || !report.project || Boolean(job.endedAt),
  });
  // A coordinator controls the jobs of their branch as a manager does.
  const mayManage =
    isManager || !!data?.projects.some(({ name, rights }) => name === report.project && rights !== 'view');
  const favour = job.isFavoured ? 'untop' : 'top';
  const mayControl = !job.endedAt && (mayManage || (allows(access, 'use') && !isPrivate));
  const maySubmit = allows(access, 'use') && script?.maySubmitAgain === true;
  const toggle = job.reason?.startsWith('JobHeld') ? 'release' : 'hold';
  const { cpus, memoryMiB, timeLimitSeconds } = report.suggestion;
  const suggested = {
    ...(cpus && { 'cpus-per-task': String(cpus) }),
    ...(memoryMiB && { mem: `${memoryMiB}M` }),
    ...(timeLimitSeconds && { time: String(timeLimitSeconds / 60) }),
  };
  // Somebody chose to cancel an element, so it runs again only on request.
  const unfinishedStates = [...FAILURES, 'CANCELLED'].includes(shownState) ? [shownState] : FAILURES;
  const unfinished = array?.states.filter(({ state }) => unfinishedStates.includes(state)) ?? [];
  const count = unfinished.reduce((sum, each) => sum + each.count, 0);
  const button = (label: string, onClick: () => void, variant = 'default'): ReactNode => (
    <Button variant={variant} onClick={onClick}>
      {t(label, { count })}
    </Button>
  );
  return (
    <Stack gap="xs">
      <Group gap="xs">
        {mayControl &&
          !array &&
          job.state === 'PENDING' &&
          (mayManage || job.reason !== 'JobHeldAdmin') &&
          button(toggle, () => act(toggle))}
        {mayManage && !array && job.reason === 'JobHeldAdmin' && button('uhold', () => act('uhold'))}
        {mayManage && !array && job.state === 'PENDING' && button(favour, () => act(favour))}
        {mayControl && button(array ? 'array.cancel' : 'cancel', () => setAsked('cancel'))}
        {maySubmit && button(array ? 'array.again' : 'page.again', () => setAsked('again'))}
        {maySubmit &&
          count > 0 &&
          button(
            shownState === 'CANCELLED' ? 'array.againCancelled' : 'array.againFailed',
            () => setAsked('unfinished'),
            'filled',
          )}
        {maySubmit &&
          !array &&
          Object.keys(suggested).length > 0 &&
          button('page.againSuggested', () => setAsked('suggested'), 'filled')}
      </Group>
      {asked !== 'cancel' && <Refusal error={error} />}
      {asked === 'cancel' && (
        <ConfirmDialog
          title={t(array ? 'array.title' : 'jobTitle', { id: job.id, name: job.name })}
          what={t(array ? 'array.cancelWhat' : 'cancelWhat')}
          does={t(array ? 'array.cancel' : 'cancel')}
          act={() => act('cancel')}
          onClose={() => setAsked(undefined)}
        />
      )}
      {script && asked && asked !== 'cancel' && (
        <SubmitDialog
          drvm={drvm}
          like={{
            job:
              asked === 'unfinished'
                ? `${job.id}_[${unfinished.map(({ indexes }) => indexes).join()}]`
                : job.id,
            script: script.text,
            project: report.project,
            directory: report.directory,
            values: asked === 'again' ? {} : suggested,
          }}
          onSubmitted={(id) => router.push(jobHref(drvm, id))}
          onClose={() => setAsked(undefined)}
        />
      )}
    </Stack>
  );
}
