import { useEffect, useState } from 'react';
import { type AnyVariables, type CombinedError, type TypedDocumentNode, useClient } from 'urql';
import { fetchWithin } from '@/graphql/connection';

/** Waits for the user to finish typing. */
const PREVIEW_DELAY_MS = 300;
/** For an import itself: the API creates every row, and hashes its password, before it responds. */
export const PATIENT = { fetch: fetchWithin(300_000) };

/**
 * The result of a dry run for these variables; null runs none. While `isStale`, the result is that of earlier
 * variables, and must not be confirmed.
 */
export function usePreview<Data, Variables extends AnyVariables>(
  mutation: TypedDocumentNode<Data, Variables>,
  variables: NoInfer<Variables> | null,
) {
  const client = useClient();
  const [attempt, setAttempt] = useState(0);
  const key = variables === null ? null : JSON.stringify([variables, attempt]);
  const [last, setLast] = useState<{ key?: string; data?: Data; error?: CombinedError }>({});
  useEffect(() => {
    if (key === null) return;
    let isCurrent = true;
    const timer = setTimeout(async () => {
      const { data, error } = await client.mutation(mutation, JSON.parse(key)[0] as Variables);
      if (isCurrent) setLast({ key, data: data ?? undefined, error });
    }, PREVIEW_DELAY_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [client, mutation, key]);
  const isStale = key !== null && key !== last.key;
  return {
    data: key === null ? undefined : last.data,
    error: key === null || isStale ? undefined : last.error,
    isStale,
    refresh: () => setAttempt(attempt + 1),
  };
}
