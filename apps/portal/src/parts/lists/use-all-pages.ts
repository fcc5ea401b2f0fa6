import { useEffect, useMemo, useState } from 'react';
import { type CombinedError, type TypedDocumentNode, useClient } from 'urql';
import { usePolledQuery } from '../use-polled-query';

interface Connection<Item> {
  nodes: Item[];
  pageInfo: { hasNextPage: boolean; endCursor?: string | null };
}

/**
 * All items of a paginated query. The first page is shown at once, and the others follow.
 * @param listOf must be the same function in every render
 * @param everyMs the pause between refreshes, for each page
 * @param search for a query with that variable
 */
export function useAllPages<Data, Item extends { id: string }>(
  query: TypedDocumentNode<Data, { after?: string | null; search?: string | null }>,
  listOf: (data: Data) => Connection<Item>,
  everyMs?: number,
  search?: string,
) {
  const client = useClient();
  const [rest, setRest] = useState<{ pages: Item[][]; error?: CombinedError }>({ pages: [] });
  const [isReading, setReading] = useState(false);
  const pauseMs = everyMs === undefined || isReading ? undefined : everyMs * (1 + rest.pages.length);
  const { data, error, refresh } = usePolledQuery({ query, variables: { search } }, pauseMs);
  const hasMore = data !== undefined && listOf(data).pageInfo.hasNextPage;

  useEffect(() => {
    setReading(hasMore);
    if (data === undefined || !hasMore) return;
    let isCurrent = true;
    void (async () => {
      const pages: Item[][] = [];
      let failure: CombinedError | undefined;
      for (let { pageInfo } = listOf(data); pageInfo.hasNextPage;) {
        const result = await client.query(
          query,
          { after: pageInfo.endCursor, search },
          { requestPolicy: 'network-only' },
        );
        if (!isCurrent) return;
        failure = result.error;
        if (!result.data) break;
        pages.push(listOf(result.data).nodes);
        pageInfo = listOf(result.data).pageInfo;
      }
      setRest((before) => ({ pages: failure ? before.pages : pages, error: failure }));
      setReading(false);
    })();
    return () => {
      isCurrent = false;
    };
  }, [client, query, listOf, data, hasMore, search]);

  const items = useMemo(() => {
    if (data === undefined) return undefined;
    // The later pages may be older than the first, and then overlap with it.
    const all = [...(hasMore ? rest.pages.flat() : []), ...listOf(data).nodes];
    return [...new Map(all.map((item) => [item.id, item])).values()];
  }, [data, listOf, hasMore, rest.pages]);
  return { items, error: error ?? (hasMore ? rest.error : undefined), refresh };
}
