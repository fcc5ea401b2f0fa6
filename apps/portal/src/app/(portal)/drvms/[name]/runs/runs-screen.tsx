'use client';
import { Button, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { RunsQuery } from '@/graphql/runs';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { TextButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { ListTable } from '@/parts/list-table';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { FoundDrvm } from '../found-drvm';
import { RunOutput, RunResult } from './run-output';

const REFRESH_MS = 3_000;
const PAGE = 25;
/** The API's largest page, and as many finished runs as a DRVM keeps. */
const MAX_SHOWN = 500;

export function RunsScreen({ name, id }: { name: string; id: string | null }) {
  return (
    <FoundDrvm name={name} id={id} tab="runs">
      {(drvm) => <Runs drvm={drvm.id} name={drvm.name} />}
    </FoundDrvm>
  );
}

function Runs({ drvm, name }: { drvm: string; name: string }) {
  const t = useTranslations('runs');
  const { bytes, duration } = useAmounts();
  const moment = useMoment();
  const { written, choose } = useAddress();
  const [first, setFirst] = useState(PAGE);
  const { data, error, refresh } = usePolledQuery(
    { query: RunsQuery, variables: { drvm, first } },
    REFRESH_MS,
  );
  // The list stays while a longer one loads.
  const [page, setPage] = useState(data?.runs);
  if (data && data.runs !== page) setPage(data.runs);
  const runs = page?.nodes ?? [];
  const hasMore = page?.pageInfo.hasNextPage === true && first < MAX_SHOWN;
  // The newest run is shown at first, and stays when others start.
  const [newest, setNewest] = useState<number | null>(null);
  if (newest === null && runs[0]) setNewest(runs[0].number);
  const wanted = Number(written('run') ?? newest);
  const chosen = runs.find(({ number }) => number === wanted);
  if (!chosen && hasMore && wanted > 0) setFirst(MAX_SHOWN);

  return (
    <Stack gap="md">
      <ScreenHead isTab title={t('title', { name })} what={t('what')} />
      {page === undefined || (error && !error.networkError) ? (
        <Awaited error={error} onRetry={refresh} height={300} />
      ) : runs.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <>
          {chosen && <RunOutput key={chosen.number} drvm={drvm} run={chosen} onDeleted={() => refresh()} />}
          <ListTable
            label={t('runs')}
            heads={[
              t('number'),
              t('command'),
              t('result'),
              t('started'),
              t('duration'),
              t('output'),
              t('by'),
            ]}
            hasHover
          >
            {runs.map((run) => (
              <tr key={run.number} data-run={run.number}>
                <td className="numeric">{run.number}</td>
                <td>
                  <TextButton
                    ff="monospace"
                    size="sm"
                    fw={run === chosen ? 700 : undefined}
                    display="block"
                    maw="min(420px, 45vw)"
                    truncate
                    title={run.command}
                    aria-pressed={run === chosen}
                    onClick={() => {
                      choose({ run: String(run.number) });
                      scrollTo({ top: 0 });
                    }}
                  >
                    {run.command}
                  </TextButton>
                </td>
                <td>
                  <RunResult run={run} />
                </td>
                <td className="numeric">{moment(run.startedAt)}</td>
                <td className="numeric">
                  {run.durationMs == null ? t('unknown') : duration(run.durationMs)}
                </td>
                <td className="numeric">{bytes(run.outputBytes - run.lostBytes)}</td>
                <td>{run.startedBy}</td>
              </tr>
            ))}
          </ListTable>
          {hasMore && (
            <Button variant="default" mx="auto" onClick={() => setFirst(Math.min(MAX_SHOWN, first * 4))}>
              {t('older')}
            </Button>
          )}
        </>
      )}
    </Stack>
  );
}
