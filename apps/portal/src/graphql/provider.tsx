'use client';
import { type SSRData, ssrExchange } from '@urql/core';
import { createContext, type ReactNode, useContext, useState } from 'react';
import { Provider } from 'urql';
import { connect } from './connection';

const PrefetchedData = createContext<(responses: SSRData) => void>(() => undefined);

export function GraphqlProvider({ children }: { children: ReactNode }) {
  const [{ client, known }] = useState(() => {
    const known = ssrExchange({ isClient: true });
    return { client: connect(known), known };
  });
  return (
    <PrefetchedData.Provider value={known.restoreData}>
      <Provider value={client}>{children}</Provider>
    </PrefetchedData.Provider>
  );
}

/** Its children find the results that the page came with (`prefetch`), on the server and in the browser alike. */
export function Prefetched({ responses, children }: { responses: SSRData; children: ReactNode }) {
  const remember = useContext(PrefetchedData);
  useState(() => remember(responses));
  return children;
}
