'use client';
import { Button, Group, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useEffect } from 'react';
import { JobsQuery } from '@/graphql/jobs';
import { Awaited } from '@/parts/awaited';
import { useCursorPages } from '@/parts/lists/use-cursor-pages';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { JobTable } from '../job-tables';
import { JOB_STATES } from '../state-filter';
import type { JobArray, JobDrvm } from './job-types';

const PAGE = 100;

interface Props {
  drvm: JobDrvm;
  id: string;
  /** Empty for all states. */
  state: string;
  everyMs: number;
}

/** How many elements are in each state, as buttons that filter the list below them. */
export function ArrayElements({
  array,
  onState,
  ...list
}: Props & { array: JobArray; onState: (state: string) => void }): ReactNode {
  const t = useTranslations('jobs');
  const counts = new Map(array.states.map(({ state, count }) => [state, count]));
  const forgotten = array.states.reduce((rest, { count }) => rest - count, array.count);
  const button = (state: string, label: string): ReactNode => (
    <Button
      key={state}
      size="xs"
      variant={state === list.state ? 'filled' : 'default'}
      aria-pressed={state === list.state}
      onClick={() => onState(state)}
    >
      {label}
    </Button>
  );
  return (
    <Stack gap="sm">
      <Group gap="xs" role="group" aria-label={t('ofState')}>
        {button('', t('array.all', { count: array.count }))}
        {JOB_STATES.filter((state) => counts.has(state) || state === list.state).map((state) =>
          button(state, t('array.inState', { state: t(`states.${state}`), count: counts.get(state) ?? 0 })),
        )}
      </Group>
      {forgotten > 0 && (
        <Note>
          {t(array.hasForgottenFailure ? 'array.forgottenFailure' : 'array.forgotten', { count: forgotten })}
        </Note>
      )}
      <ElementList key={list.state} {...list} />
    </Stack>
  );
}

const firstIndexOf = ({ id }: { id: string }): number => Number(/_\[?(\d+)/.exec(id)?.[1]);

function ElementList({ drvm, id, state, everyMs }: Props): ReactNode {
  const t = useTranslations('jobs');
  const { after, buttons } = useCursorPages();
  const filter = { array: Number(id), state: state || undefined };
  const { data, error, refresh } = usePolledQuery(
    { query: JobsQuery, variables: { drvm: drvm.id, first: PAGE, after, filter, hasUsage: false } },
    everyMs,
  );
  // biome-ignore lint/correctness/useExhaustiveDependencies: polling slows when the array ends, and its last change must still show
  useEffect(refresh, [everyMs]);
  if (!data) return <Awaited error={error} onRetry={refresh} height={200} />;
  const elements = data.jobs.nodes.toSorted((a, b) => firstIndexOf(a) - firstIndexOf(b));
  return (
    <>
      {elements.length === 0 ? (
        <Note>{t('noMatch')}</Note>
      ) : (
        <JobTable drvm={drvm} jobs={elements} isOfArray />
      )}
      {buttons(data.jobs.pageInfo)}
    </>
  );
}
