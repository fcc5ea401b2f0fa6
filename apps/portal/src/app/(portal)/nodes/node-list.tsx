'use client';
import { Stack, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { NodePageQuery } from '@/graphql/cluster';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import { NodeLink } from '@/parts/links';
import { ListTable } from '@/parts/list-table';
import { Meter } from '@/parts/meter';
import { Pages } from '@/parts/pages';
import { StateBadge } from '@/parts/state-badge';
import { usePolledQuery } from '@/parts/use-polled-query';

/** The API's page. */
const NODES_SHOWN = 50;
const REFRESH_MS = 2_000;
const SEARCH_AFTER_MS = 300;

export function NodeList(): ReactNode {
  const t = useTranslations('node');
  const tCluster = useTranslations('cluster');
  const [search, setSearch] = useState({ words: '', after: 0 });
  const [{ words, after }] = useDebouncedValue(search, SEARCH_AFTER_MS);
  const { data, error, refresh } = usePolledQuery(
    { query: NodePageQuery, variables: { words, after } },
    REFRESH_MS,
  );
  // The search field keeps its focus while the next page loads.
  const [map, setMap] = useState(data?.nodePage);
  if (data && data.nodePage !== map) setMap(data.nodePage);
  if (!map) return <Awaited error={error} onRetry={refresh} height={240} />;
  if (map.all === 0) return <Empty title={tCluster('noNodes')} hint={tCluster('noNodesHint')} />;
  return (
    <Stack gap="xs">
      <TextInput
        label={tCluster('find')}
        type="search"
        maw={360}
        value={search.words}
        onChange={(event) => setSearch({ words: event.currentTarget.value, after: 0 })}
      />
      <ListTable
        label={tCluster('map')}
        isLoose
        hasHover
        heads={[
          t('name'),
          t('state'),
          tCluster('metrics.cpu'),
          tCluster('metrics.memoryMiB'),
          'DRVMs',
          t('agent'),
        ]}
      >
        {map.nodes.map((node) => (
          <tr key={node.id}>
            <th scope="row">
              <NodeLink name={node.name} />
            </th>
            <td>
              <StateBadge state={node.state} />
            </td>
            {(['cpu', 'memoryMiB'] as const).map((metric) => (
              <td key={metric} style={{ minWidth: 200 }}>
                <Meter
                  metric={metric}
                  label={tCluster('usedAllocatedTotal')}
                  capacity={node.capacity[metric]}
                  allocated={node.allocated[metric]}
                  used={node.used[metric]}
                />
              </td>
            ))}
            <td className="figure">{node.slices.length}</td>
            <td>{node.agentVersion}</td>
          </tr>
        ))}
      </ListTable>
      {map.found > NODES_SHOWN && (
        <Pages
          after={search.after}
          before={map.after}
          shown={map.nodes.length}
          found={map.found}
          size={NODES_SHOWN}
          onAfter={(to) => setSearch({ ...search, after: to })}
        />
      )}
    </Stack>
  );
}
