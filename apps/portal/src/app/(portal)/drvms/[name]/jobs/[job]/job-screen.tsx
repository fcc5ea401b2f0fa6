'use client';
import { Group, SimpleGrid, Stack, Text } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { JobQuery, JobScriptQuery } from '@/graphql/jobs';
import { useErrorText } from '@/i18n/use-error-text';
import { Awaited } from '@/parts/awaited';
import { errorCode } from '@/parts/errors';
import { ScreenHead } from '@/parts/screen-head';
import { Note } from '@/parts/small';
import { useAddress } from '@/parts/use-address';
import { usePolledQuery } from '@/parts/use-polled-query';
import { FoundDrvm } from '../../found-drvm';
import { ArrayLink, JobState } from '../job-tables';
import { JOB_STATES } from '../state-filter';
import { ArrayElements } from './array-elements';
import { JobActions } from './job-actions';
import { JobFacts, JobWait } from './job-facts';
import { JobSsh } from './job-ssh';
import { JobOutput, JobScript } from './job-texts';
import type { JobDrvm } from './job-types';

const JobUse = dynamic(() => import('./job-use'), { ssr: false });

const REFRESH_MS = 2_000;
/** It may still be requeued, and the rest of its array may end. */
const ENDED_REFRESH_MS = 30_000;

export function JobScreen({ name, id, job }: { name: string; id: string | null; job: string }): ReactNode {
  return (
    <FoundDrvm name={name} id={id} tab="jobs">
      {(drvm) => <Job key={job} drvm={drvm} id={job} />}
    </FoundDrvm>
  );
}

function Job({ drvm, id }: { drvm: JobDrvm; id: string }): ReactNode {
  const t = useTranslations('jobs');
  const translate = useErrorText();
  const variables = { drvm: drvm.id, job: id };
  const [hasEnded, setEnded] = useState(false);
  const { chosen, choose } = useAddress();
  const state = chosen('state', ['', ...JOB_STATES]);
  const everyMs = hasEnded ? ENDED_REFRESH_MS : REFRESH_MS;
  const { data, error, refresh } = usePolledQuery(
    { query: JobQuery, variables, requestPolicy: 'cache-and-network' },
    everyMs,
  );
  if (hasEnded !== Boolean(data?.job.endedAt)) setEnded(!hasEnded);
  const submitted = usePolledQuery({ query: JobScriptQuery, variables });
  if (!data) return <Awaited error={error} onRetry={refresh} height={300} />;
  const { job, jobReport: report } = data;
  const script = submitted.data?.jobScript;
  const isPrivate = submitted.error !== undefined && errorCode(submitted.error) === 'NotAllowed';
  // An array of one element has nothing to sum up.
  const array = report.array && report.array.count > 1 ? report.array : undefined;
  const head = (
    <ScreenHead
      isTab
      title={t(array ? 'array.title' : 'jobTitle', { id: array ? id : job.id, name: job.name })}
    >
      <JobActions
        drvm={drvm}
        job={array ? { ...job, id } : job}
        array={array}
        shownState={state}
        report={report}
        script={script}
        isPrivate={isPrivate}
        onChanged={refresh}
      />
    </ScreenHead>
  );
  if (array)
    return (
      <Stack gap="md">
        {head}
        <ArrayElements
          drvm={drvm}
          id={id}
          array={array}
          state={state}
          everyMs={everyMs}
          onState={(next) => choose({ state: next })}
        />
        {script && <JobScript script={script} />}
      </Stack>
    );
  return (
    <Stack gap="md" style={{ overflowWrap: 'anywhere' }}>
      {head}
      <Group gap="xs">
        <JobState state={job.state} />
        {!report.array && <ArrayLink drvm={drvm} job={job.id} size="sm" />}
        <Text size="sm">
          {[
            job.detail && translate(job.detailText ?? job.detail),
            job.comment,
            ...(job.noticeTexts ?? job.notices).map(translate),
          ]
            .filter(Boolean)
            .join(' · ')}
        </Text>
      </Group>
      {report.wait && <JobWait job={job} wait={report.wait} />}
      <JobSsh drvm={drvm.name} job={job} />
      {job.startedAt && <JobUse job={job} report={report} />}
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        <JobFacts job={job} report={report} />
        {script && <JobScript script={script} />}
        {isPrivate && <Note>{t('page.private', { user: job.user })}</Note>}
      </SimpleGrid>
      {job.startedAt &&
        !isPrivate &&
        (job.stderr === job.stdout ? (['stdout'] as const) : (['stdout', 'stderr'] as const)).map(
          (stream) => (
            // The key makes it read once more when the job has ended.
            <JobOutput key={`${stream} ${job.endedAt}`} drvm={drvm.id} job={job} stream={stream} />
          ),
        )}
    </Stack>
  );
}
