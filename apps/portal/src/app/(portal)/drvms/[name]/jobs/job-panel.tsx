'use client';
import { Button, Group, Paper, Stack, Text, Title } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { ControlJobMutation, JobOutputQuery } from '@/graphql/jobs';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { Refusal } from '@/parts/refusal';
import { usePolledQuery } from '@/parts/use-polled-query';
import { OutputText } from '../output-text';
import type { Job } from './job-tables';

const REFRESH_MS = 2_000;

export function JobPanel({
  drvm,
  job,
  mayUse,
  mayManage,
  onChanged,
}: {
  drvm: string;
  job: Job;
  mayUse: boolean;
  mayManage: boolean;
  onChanged: () => void;
}): ReactNode {
  const t = useTranslations('jobs');
  const tOutput = useTranslations('output');
  const [{ error }, control] = useMutation(ControlJobMutation);
  const [isCancelling, setCancelling] = useState(false);
  const { id, name, signal, exitCode, restarts, nodes } = job;
  const act = (action: string): ReturnType<typeof control> =>
    control({ drvm, job: id, action }).finally(onChanged);
  const toggle = job.reason?.startsWith('JobHeld') ? 'release' : 'hold';
  const facts = [
    signal ? tOutput('signalled', { signal }) : exitCode != null && tOutput('exited', { code: exitCode }),
    nodes.join(', '),
    restarts > 0 && t('restarts', { count: restarts }),
    job.detail,
    job.comment,
    ...job.notices,
  ];
  return (
    <Paper className="card" p="md" radius="md" component="section" style={{ overflowWrap: 'anywhere' }}>
      <Stack gap="xs">
        <Group justify="space-between">
          <Title order={2} fz={18}>
            {t('jobTitle', { id, name })}
          </Title>
          {mayUse && !job.endedAt && (
            <Group gap="xs">
              {job.state === 'PENDING' && (
                <Button variant="default" onClick={() => act(toggle)}>
                  {t(toggle)}
                </Button>
              )}
              {job.reason === 'JobHeldAdmin' && mayManage && (
                <Button variant="default" onClick={() => act('uhold')}>
                  {t('uhold')}
                </Button>
              )}
              <Button variant="default" onClick={() => setCancelling(true)}>
                {t('cancel')}
              </Button>
            </Group>
          )}
        </Group>
        <Text size="sm">{facts.filter(Boolean).join(' · ')}</Text>
        {!isCancelling && <Refusal error={error} />}
        {job.startedAt &&
          (job.stderr === job.stdout ? (['stdout'] as const) : (['stdout', 'stderr'] as const)).map(
            (stream) => (
              // The key makes it read once more when the job has ended.
              <Output key={`${stream} ${job.endedAt}`} drvm={drvm} job={job} stream={stream} />
            ),
          )}
      </Stack>
      {isCancelling && (
        <ConfirmDialog
          title={t('jobTitle', { id, name })}
          what={t('cancelWhat')}
          does={t('cancel')}
          act={() => act('cancel')}
          onClose={() => setCancelling(false)}
        />
      )}
    </Paper>
  );
}

function Output({ drvm, job, stream }: { drvm: string; job: Job; stream: 'stdout' | 'stderr' }): ReactNode {
  const t = useTranslations('jobs');
  const { data, error } = usePolledQuery(
    { query: JobOutputQuery, variables: { drvm, job: job.id, stream }, requestPolicy: 'network-only' },
    job.endedAt ? undefined : REFRESH_MS,
  );
  const label = t('endOf', { path: job[stream] ?? stream });
  return (
    <>
      <Text size="sm" c="dimmed">
        {label}
      </Text>
      <Refusal error={error} />
      {data && (
        <OutputText text={data.jobOutput.text} label={label} placeholder={t('noOutput')} isFollowing />
      )}
    </>
  );
}
