'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { JobOutputQuery } from '@/graphql/jobs';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { OutputText } from '../../output-text';
import type { Job, Script } from './job-types';

const REFRESH_MS = 2_000;

export function JobScript({ script: { text, options, args } }: { script: Script }): ReactNode {
  const t = useTranslations('jobs');
  return (
    <Section title={t('script')}>
      {options && options.length > 0 && <Note>{t('page.options', { words: options.join(' ') })}</Note>}
      {args.length > 0 && <Note>{t('page.args', { words: args.join(' ') })}</Note>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard */}
      <pre className="output" tabIndex={0}>
        {text}
      </pre>
    </Section>
  );
}

export function JobOutput({
  drvm,
  job,
  stream,
}: {
  drvm: string;
  job: Job;
  stream: 'stdout' | 'stderr';
}): ReactNode {
  const t = useTranslations('jobs');
  const { data, error } = usePolledQuery(
    { query: JobOutputQuery, variables: { drvm, job: job.id, stream }, requestPolicy: 'network-only' },
    job.endedAt ? undefined : REFRESH_MS,
  );
  const label = t('endOf', { path: job[stream] ?? stream });
  return (
    <Section title={label}>
      <Refusal error={error} />
      {data && (
        <OutputText text={data.jobOutput.text} label={label} placeholder={t('noOutput')} isFollowing />
      )}
    </Section>
  );
}
