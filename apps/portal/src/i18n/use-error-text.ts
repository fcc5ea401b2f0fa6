import { type Localizable, localize } from '@drvs/contracts/localizable';
import { useLocale } from 'next-intl';
import { useEffect, useState } from 'react';
import { useLocalTimes } from './use-local-times';

let spanish: ReadonlyMap<string, string> | undefined;

/** It is larger than all other messages, so it is fetched once the page works. */
async function loadSpanish(): Promise<ReadonlyMap<string, string>> {
  const { default: texts } = await import('./errors.es.json');
  spanish ??= new Map(Object.entries({ ...texts.parts, ...texts.errors }));
  return spanish;
}

/** Translates a message, hint or notice of the API. It stays in English where the catalog has no entry, or cannot be fetched. */
export function useErrorText(): (text: Localizable) => string {
  const isSpanish = useLocale() === 'es';
  const inLocalTime = useLocalTimes();
  const [catalog, setCatalog] = useState(spanish);
  useEffect(() => {
    // Without a connection the English text is still of use; the next component tries again.
    if (isSpanish && !catalog) loadSpanish().then(setCatalog, () => undefined);
  }, [isSpanish, catalog]);
  return (text) => inLocalTime(localize(text, isSpanish ? catalog : undefined));
}
