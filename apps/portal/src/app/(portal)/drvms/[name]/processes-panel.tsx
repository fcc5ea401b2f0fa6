'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ProcessesSubscription } from '@/gen/graphql';
import { Pages } from '@/parts/pages';
import { PROCESSES_SHOWN, ProcessSearch, type Search } from './process-search';
import { ProcessTable } from './process-table';

/** A page, and how many of those found come before it. */
export type ShownProcesses = ProcessesSubscription['processPage'] & { after: number };

/** The processes of a DRVM, a page at a time: there may be ten thousand. */
export function ProcessesPanel({
  isStopped,
  isSuspended,
  page,
  search,
  onSearch,
  ...table
}: Omit<Parameters<typeof ProcessTable>[0], 'processes'> & {
  isStopped: boolean;
  isSuspended: boolean;
  page: ShownProcesses | null;
  search: Search;
  onSearch: (search: Search) => void;
}) {
  const t = useTranslations('processes');
  if (isStopped) return <Text c="dimmed">{t(isSuspended ? 'suspended' : 'stopped')}</Text>;
  if (!page) return <Text c="dimmed">{t('loading')}</Text>;
  if (page.all === 0) return <Text c="dimmed">{t('none')}</Text>;
  const isLong = page.all > PROCESSES_SHOWN;
  return (
    <>
      {isLong && <ProcessSearch search={search} onSearch={onSearch} />}
      {page.found === 0 ? (
        <Text c="dimmed">{t('nothingFound')}</Text>
      ) : (
        <ProcessTable processes={page.processes} {...table} />
      )}
      {isLong && (
        <Pages
          after={search.after}
          before={page.after}
          shown={page.processes.length}
          found={page.found}
          size={PROCESSES_SHOWN}
          onAfter={(after) => onSearch({ ...search, after })}
        />
      )}
    </>
  );
}
