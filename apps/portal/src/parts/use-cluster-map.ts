import { useEffect, useState } from 'react';
import { useSubscription } from 'urql';
import type { ClusterMapFieldsFragment } from '@/gen/graphql';
import { ClusterMapQuery, ClusterMapSubscription, NodeNamesQuery } from '@/graphql/cluster';
import { usePolledQuery } from './use-polled-query';

/**
 * Nodes and what each DRVM holds on them, a page of them at a time: asked once, then pushed by the API.
 * @param search part of a name; so many nodes to pass over. What was there stays until what is looked for has come.
 */
export function useClusterMap(search: { words?: string; after?: number } = {}) {
  const { data, error, refresh } = usePolledQuery({ query: ClusterMapQuery, variables: search });
  const [{ data: pushed }] = useSubscription({ query: ClusterMapSubscription, variables: search });
  const [map, setMap] = useState<ClusterMapFieldsFragment | null>(data?.clusterMap ?? null);
  const [updatedAt, setUpdatedAt] = useState<Date | null>(null);
  const latest = pushed?.clusterMap ?? data?.clusterMap;
  useEffect(() => {
    if (!latest) return;
    setMap(latest);
    setUpdatedAt(new Date());
  }, [latest]);
  return { map, error, updatedAt, refresh };
}

/** Of all nodes that the viewer may see; none while they are not known. */
export function useNodeNames(): readonly string[] {
  return usePolledQuery({ query: NodeNamesQuery }).data?.clusterMap.names ?? [];
}
