'use client';
import { Button, Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { JobHistoryQuery as History } from '@/gen/graphql';
import { JobHistoryQuery } from '@/graphql/jobs';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import { jobHref } from '@/parts/links';
import { ListTable } from '@/parts/list-table';
import { useCursorPages } from '@/parts/lists/use-cursor-pages';
import { ScreenHead } from '@/parts/screen-head';
import { Detail } from '@/parts/small';
import { useAddress } from '@/parts/use-address';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { JobName, JobState } from '../../drvms/[name]/jobs/job-tables';
import classes from '../../drvms/[name]/jobs/job-tables.module.css';

const PAGE = 50;
const TEXTS = ['drvm', 'user', 'project', 'partition', 'name'] as const;
const DAYS = ['from', 'to'] as const;
const FILTERS = [...TEXTS, 'state', ...DAYS] as const;
const STATES = ['COMPLETED', 'FAILED', 'CANCELLED', 'TIMEOUT', 'OUT_OF_MEMORY', 'NODE_FAIL'];

type Filter = Partial<Record<(typeof FILTERS)[number], string>>;

/** Searches the finished jobs of all DRVMs that the viewer may see. */
export function JobHistoryScreen(): ReactNode {
  const t = useTranslations('jobHistory');
  const tStates = useTranslations('jobs.states');
  const { written, choose } = useAddress();
  const filter: Filter = Object.fromEntries(FILTERS.map((name) => [name, written(name) || undefined]));
  const search = (form: FormData): void =>
    choose({
      ...Object.fromEntries(FILTERS.map((name) => [name, String(form.get(name)).trim()])),
      id: form.get('drvm') === filter.drvm ? written('id') : null,
    });
  // The id tells a DRVM from those of other departments with the same name.
  const asked = { ...filter, drvm: (filter.drvm && written('id')) || filter.drvm };
  return (
    <Stack gap="md">
      <ScreenHead title={t('title')} what={t('what')} />
      <form
        key={JSON.stringify(filter)}
        onSubmit={(event) => {
          event.preventDefault();
          search(new FormData(event.currentTarget));
        }}
      >
        <Group align="flex-end" gap="xs">
          {TEXTS.map((name) => (
            <TextInput
              key={name}
              name={name}
              label={t(name)}
              maxLength={255}
              w={130}
              defaultValue={filter[name]}
            />
          ))}
          <NativeSelect
            name="state"
            label={t('state')}
            defaultValue={filter.state}
            data={[
              { value: '', label: t('anyState') },
              ...STATES.map((value) => ({ value, label: tStates(value) })),
            ]}
          />
          {DAYS.map((name) => (
            <TextInput key={name} type="date" name={name} label={t(name)} defaultValue={filter[name]} />
          ))}
          <Button type="submit">{t('search')}</Button>
        </Group>
      </form>
      <Results key={`of ${JSON.stringify(asked)}`} filter={asked} />
    </Stack>
  );
}

/** A day of the form is one in the viewer's time zone, in which the table shows its times. */
function instantOf(day: string | undefined, time: string): string | undefined {
  const instant = new Date(`${day}T${time}`);
  return Number.isNaN(instant.getTime()) ? day : instant.toISOString();
}

function Results({ filter }: { filter: Filter }): ReactNode {
  const t = useTranslations('jobHistory');
  const { after, buttons } = useCursorPages();
  const period = { from: instantOf(filter.from, '00:00'), to: instantOf(filter.to, '23:59:59.999') };
  const { data, error, refresh } = usePolledQuery({
    query: JobHistoryQuery,
    variables: { first: PAGE, after, filter: { ...filter, ...period } },
    requestPolicy: 'network-only',
  });
  if (!data) return <Awaited error={error} onRetry={refresh} height={300} />;
  const { nodes, pageInfo } = data.jobHistory;
  const heads = ['job', 'name', 'state', 'user', 'project', 'partition', 'ended', 'elapsed', 'size'] as const;
  return (
    <>
      {nodes.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <ListTable label={t('title')} className={classes.jobs} heads={heads.map((name) => t(name))} hasHover>
          {nodes.map((job) => (
            <JobRow key={job.key} job={job} />
          ))}
        </ListTable>
      )}
      {buttons(pageInfo)}
    </>
  );
}

function JobRow({ job }: { job: History['jobHistory']['nodes'][number] }): ReactNode {
  const t = useTranslations('jobHistory');
  const { amounts, duration } = useAmounts();
  const moment = useMoment();
  const href = jobHref({ name: job.drvm, id: job.drvmId }, job.count > 1 ? String(job.number) : job.id);
  return (
    <tr>
      <td className="numeric">
        <Text size="sm" maw={160} truncate title={job.id}>
          {job.id}
        </Text>
        <Detail>{job.drvm}</Detail>
      </td>
      <td>
        <JobName job={job} href={job.hasPage ? href : undefined} />
      </td>
      <td>
        <JobState state={job.state} />
        {!!job.exitCode && <Detail>{t('exitCode', { code: job.exitCode })}</Detail>}
      </td>
      <td>
        {job.user}
        <Detail>{job.department}</Detail>
      </td>
      <td>{job.project}</td>
      <td>{job.partition}</td>
      <td>{moment(job.endedAt)}</td>
      <td className="numeric">{job.startedAt && duration(job.elapsedSeconds * 1_000)}</td>
      <td className="numeric">
        {t('processors', { cpus: job.cpus, gpus: job.gpus })}
        {job.memoryMiB > 0 && <Detail>{amounts('memoryMiB', [job.memoryMiB])}</Detail>}
      </td>
    </tr>
  );
}
