'use client';
import { Button, Group, Stack, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { IconDownload, IconSearch } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { type ReactNode, useEffect, useState, useTransition } from 'react';
import { type TypedDocumentNode, useClient } from 'urql';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { ListTable } from '@/parts/list-table';
import { notifyFailure } from '@/parts/notify';
import { saveCsv } from '@/parts/save-csv';
import { toCsv } from '@/parts/to-csv';
import { Trouble } from '@/parts/trouble';
import { useAddress } from '@/parts/use-address';
import { usePolledQuery } from '@/parts/use-polled-query';

const PAGE = 100;
const EXPORT_PAGE = 500;
const SEARCH_AFTER_MS = 300;
/** The API's limit. */
const MAX_FILTER_LENGTH = 200;
/** So many are kept on the page; older ones are asked for again. */
const MAX_KEPT_ROWS = 2_000;

interface Page<Row> {
  log: { nodes: Row[]; pageInfo: { hasNextPage: boolean; endCursor?: string | null } };
}

interface Log<Row> {
  query: TypedDocumentNode<
    Page<Row>,
    { first?: number | null; after?: string | null; search?: string | null }
  >;
  /** The query takes `search`. Otherwise the filter applies to the loaded rows, in the reader's language. */
  isSearchedByApi?: boolean;
  latest?: Row | undefined;
  heads: readonly string[];
  /** What the filter searches, and what is exported, by the name of its column there. */
  columns: (row: Row) => Record<string, string | null | undefined>;
  file: string;
  hints: { filter: string; none: string };
  row: (row: Row) => ReactNode;
}

/**
 * A log, the newest first, page by page; with live entries, if it has a subscription. The filter stands in the
 * address, so that a view can be sent.
 */
export function LogList<Row extends { id: string }>(log: Log<Row>) {
  const { query, columns, file, hints, isSearchedByApi } = log;
  const t = useTranslations('activity');
  const client = useClient();
  const { written, choose } = useAddress();
  const filter = written('q') ?? '';
  const [settled] = useDebouncedValue(filter.trim(), SEARCH_AFTER_MS);
  const search = (isSearchedByApi && settled) || undefined;
  const [isExporting, startExport] = useTransition();

  const words = isSearchedByApi ? [] : filter.toLocaleLowerCase().split(/\s+/).filter(Boolean);
  const matches = (each: Row): boolean => {
    if (words.length === 0) return true;
    const whole = Object.values(columns(each)).join(' ').toLocaleLowerCase();
    return words.every((word) => whole.includes(word));
  };

  /** The whole log, or no file. */
  const exportAll = async () => {
    const found: ReturnType<typeof columns>[] = [];
    for (let after: string | null | undefined; after !== null;) {
      const page = await client.query(
        query,
        { first: EXPORT_PAGE, after, search },
        { requestPolicy: 'network-only' },
      );
      if (!page.data) return page.error && notifyFailure(t('olderFailed'), page.error);
      const { nodes, pageInfo } = page.data.log;
      found.push(...nodes.filter(matches).map(columns));
      after = pageInfo.hasNextPage ? pageInfo.endCursor : null;
    }
    saveCsv(toCsv(found), file);
  };

  const noMatch = t(isSearchedByApi ? 'noneHintSearch' : 'noneHintFilter');
  return (
    <Stack gap="lg">
      <Group align="flex-end" justify="space-between">
        <TextInput
          label={t('filter')}
          description={hints.filter}
          leftSection={<IconSearch size={16} aria-hidden />}
          value={filter}
          onChange={(change) => choose({ q: change.currentTarget.value })}
          flex="1 1 280px"
          maw={480}
          maxLength={MAX_FILTER_LENGTH}
          type="search"
        />
        <ActionButton
          icon={IconDownload}
          iconSize={18}
          variant="default"
          loading={isExporting}
          onClick={() => startExport(exportAll)}
        >
          {t('export')}
        </ActionButton>
      </Group>
      <Entries
        key={search}
        {...log}
        search={search}
        matches={matches}
        emptyHint={filter ? noMatch : hints.none}
      />
    </Stack>
  );
}

/** The entries of one search that have been loaded so far. */
function Entries<Row extends { id: string }>({
  query,
  latest,
  heads,
  row,
  search,
  matches,
  emptyHint,
}: Log<Row> & { search: string | undefined; matches: (row: Row) => boolean; emptyHint: string }) {
  const t = useTranslations('activity');
  const client = useClient();
  const { data, error, refresh } = usePolledQuery({
    query,
    variables: { first: PAGE, search },
    requestPolicy: 'network-only',
  });
  const [rows, setRows] = useState<ReadonlyMap<string, Row>>(new Map());
  const [cursor, setCursor] = useState<string | null>(null);
  const [isFetching, setFetching] = useState(false);

  const add = (more: readonly Row[]) =>
    setRows((known) => {
      const all = [...known, ...more.map((each) => [each.id, each] as const)];
      return new Map(all.sort(([a], [b]) => Number(b) - Number(a)).slice(0, MAX_KEPT_ROWS));
    });
  const take = ({ log: { nodes, pageInfo } }: Page<Row>) => {
    add(nodes);
    setCursor(pageInfo.hasNextPage ? (pageInfo.endCursor ?? null) : null);
  };
  // biome-ignore lint/correctness/useExhaustiveDependencies: `take` only uses setters
  useEffect(() => {
    if (data) take(data);
  }, [data]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `add` only uses a setter
  useEffect(() => {
    if (latest) add([latest]);
  }, [latest]);

  const older = async () => {
    setFetching(true);
    const response = await client.query(query, { first: PAGE, after: cursor, search }).toPromise();
    setFetching(false);
    if (response.data) take(response.data);
    else if (response.error) notifyFailure(t('olderFailed'), response.error);
  };

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const shown = [...rows.values()].filter(matches);
  return (
    <>
      {error && <Trouble error={error} />}
      {shown.length === 0 ? (
        <Empty title={t('none')} hint={emptyHint} />
      ) : (
        <ListTable label={t('title')} heads={heads}>
          {shown.map(row)}
        </ListTable>
      )}
      {cursor && (
        <Group>
          <Button variant="default" onClick={older} loading={isFetching}>
            {t('older')}
          </Button>
        </Group>
      )}
    </>
  );
}
