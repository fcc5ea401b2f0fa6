'use client';
import { Anchor, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { JobsQuery } from '@/gen/graphql';
import { useAmounts } from '@/parts/amounts';
import Link from '@/parts/link';
import { jobHref } from '@/parts/links';
import { ListTable } from '@/parts/list-table';
import { Detail, Heading } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';
import classes from './job-tables.module.css';

type Job = JobsQuery['jobs']['nodes'][number];

const COLORS: Record<string, string> = {
  PENDING: 'yellow',
  RUNNING: 'blue',
  STOPPED: 'yellow',
  COMPLETING: 'blue',
  COMPLETED: 'teal',
  CANCELLED: 'gray',
};

export function JobName({ job, href }: { job: Pick<Job, 'id' | 'name'>; href?: string }): ReactNode {
  const name = {
    size: 'sm',
    miw: 96,
    lineClamp: 2,
    style: { overflowWrap: 'anywhere' } as const,
    title: job.name,
    children: job.name || job.id,
  };
  return href ? <Anchor component={Link} href={href} {...name} /> : <Text {...name} />;
}

export function JobState({ state }: { state: string }): ReactNode {
  const t = useTranslations('jobs');
  return <Tag color={COLORS[state] ?? 'red'}>{t(`states.${state}`)}</Tag>;
}

/** Leads from an element to the page of its array. */
export function ArrayLink({
  drvm,
  job,
  size,
}: {
  drvm: { name: string; id: string };
  job: string;
  size: string;
}): ReactNode {
  const t = useTranslations('jobs.array');
  const [id = job] = job.split('_');
  if (id === job) return null;
  return (
    <Anchor component={Link} href={jobHref(drvm, id)} size={size}>
      {t('link', { id })}
    </Anchor>
  );
}

/** @param isOfArray it is on the page of its jobs' array */
export function JobTable({
  drvm,
  jobs,
  isOfArray,
}: {
  drvm: { name: string; id: string };
  jobs: Job[];
  isOfArray?: boolean;
}): ReactNode {
  const t = useTranslations('jobs');
  const { amounts, duration } = useAmounts();
  const moment = useMoment();
  // A job that ends before its first sample has no known peak, also if it ran out of memory.
  const memoryOf = ({ startedAt, peakMemoryMiB, memoryMiB }: Job): string =>
    peakMemoryMiB > 0
      ? amounts('memoryMiB', [peakMemoryMiB, memoryMiB])
      : `${startedAt ? '– / ' : ''}${amounts('memoryMiB', [memoryMiB])}`;
  const hasPartitions = jobs.some(({ partition }) => partition && partition !== 'main');
  return (
    <ListTable
      label={t('jobs')}
      className={classes.jobs}
      heads={[
        t('id'),
        t('name'),
        t('state'),
        t('user'),
        ...(hasPartitions ? [t('fields.partition')] : []),
        t('start'),
        t('time'),
        t('cpu'),
        t('memory'),
      ]}
      hasHover
    >
      {jobs.map((job) => {
        const { number, state, reason, startedAt, expectedStartAt, elapsedSeconds, timeLimitSeconds } = job;
        const cpus = startedAt ? [job.usedCpuSeconds / Math.max(1, elapsedSeconds), job.cpus] : [job.cpus];
        const times = [startedAt ? elapsedSeconds : null, timeLimitSeconds].flatMap((seconds) =>
          seconds == null ? [] : duration(seconds * 1_000),
        );
        return (
          <tr key={number} data-job={number}>
            <td className="numeric">
              <Text size="sm" maw={120} truncate title={job.id}>
                {job.id}
              </Text>
              {!isOfArray && <ArrayLink drvm={drvm} job={job.id} size="xs" />}
            </td>
            <td>
              <JobName job={job} href={jobHref(drvm, job.id)} />
            </td>
            <td>
              <JobState state={state} />
              {reason && t.has(`reasons.${reason}`) && <Detail>{t(`reasons.${reason}`)}</Detail>}
            </td>
            <td>{job.user}</td>
            {hasPartitions && <td>{job.partition}</td>}
            <td>
              {expectedStartAt
                ? t('expected', { at: moment(expectedStartAt) })
                : startedAt && moment(startedAt)}
            </td>
            <td>{times.join(' / ')}</td>
            <td>{amounts('cpu', cpus)}</td>
            <td>{job.memoryMiB > 0 && memoryOf(job)}</td>
          </tr>
        );
      })}
    </ListTable>
  );
}

const USAGE = ['runs', 'cpuHours', 'usedCpuHours', 'memoryGiBHours', 'gpuHours'] as const;

export function UsageTable({ usage }: { usage: NonNullable<JobsQuery['jobUsage']> }): ReactNode {
  const t = useTranslations('jobs');
  const format = useFormatter();
  return (
    <>
      <Heading>{t('usage')}</Heading>
      <ListTable
        label={t('usage')}
        heads={[t('month'), t('user'), ...USAGE.map((name) => t(`totals.${name}`))]}
      >
        {usage.map((row) => (
          <tr key={`${row.month} ${row.user}`}>
            <td className="numeric">{row.month}</td>
            <td>{row.user}</td>
            {USAGE.map((name) => (
              <td key={name} className="numeric">
                {format.number(row[name], { maximumFractionDigits: 2 })}
              </td>
            ))}
          </tr>
        ))}
      </ListTable>
    </>
  );
}
