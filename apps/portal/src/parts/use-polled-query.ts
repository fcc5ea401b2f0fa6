import { useCallback, useEffect, useState } from 'react';
import { type AnyVariables, type UseQueryArgs, useQuery } from 'urql';
import { errorCode } from './errors';

/**
 * A query that is repeated by `refresh`, and every `everyMs` while the page is visible. While the API is
 * unreachable or the session has ended, `data` is its last response, beside the `error`: the page stays, with all that
 * was typed there.
 */
export function usePolledQuery<Data, Variables extends AnyVariables>(
  question: UseQueryArgs<Variables, Data>,
  everyMs?: number,
) {
  const [{ data: response, error, fetching }, ask] = useQuery(question);
  const about = JSON.stringify(question.variables);
  const [last, setLast] = useState({ about, response });
  const isSignedOut = error !== undefined && errorCode(error) === 'NotAuthenticated';
  if (response !== undefined && !isSignedOut && (response !== last.response || about !== last.about))
    setLast({ about, response });
  const isRefused = error !== undefined && error.networkError === undefined && !isSignedOut;
  // The data of a refused query is null, which its type does not say.
  const data = response ?? (isRefused || last.about !== about ? undefined : (last.response ?? undefined));
  const isPaused = question.pause === true;
  const refresh = useCallback(() => {
    if (!isPaused) ask({ requestPolicy: 'network-only' });
  }, [ask, isPaused]);
  useEffect(() => {
    if (everyMs === undefined) return;
    const timer = setInterval(() => {
      if (!document.hidden) refresh();
    }, everyMs);
    return () => clearInterval(timer);
  }, [refresh, everyMs]);
  return { data, error, fetching, refresh };
}
