import { useLocale } from 'next-intl';
import { useEffect, useState } from 'react';
import type { Catalog } from './catalog';

let spanish: Catalog | undefined;

/** It is larger than all other messages, so it is fetched once the page works. */
async function loadSpanish(): Promise<Catalog> {
  const [{ Catalog }, { default: texts }] = await Promise.all([
    import('./catalog'),
    import('./errors.es.json'),
  ]);
  spanish ??= new Catalog({ ...texts.parts, ...texts.errors });
  return spanish;
}

/** Translates a message, hint or notice of the API. It stays in English where the catalog has no entry, or cannot be fetched. */
export function useErrorText(): (english: string) => string {
  const isSpanish = useLocale() === 'es';
  const [catalog, setCatalog] = useState(spanish);
  useEffect(() => {
    // Without a connection the English text is still of use; the next component tries again.
    if (isSpanish && !catalog) loadSpanish().then(setCatalog, () => undefined);
  }, [isSpanish, catalog]);
  return (english) => (isSpanish ? catalog?.translate(english) : undefined) ?? english;
}
