import { IconBook } from '@tabler/icons-react';
import { useLocale, useTranslations } from 'next-intl';
import { type ReactNode, useEffect, useState } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import type { ManualHit } from '@/manual/search';
import { ResultGroup } from './result-group';

export function ManualResults({ words }: { words: string }): ReactNode {
  const t = useTranslations('palette');
  const url = `${BASE_PATH}/manual/search?${new URLSearchParams({ q: words, locale: useLocale() })}`;
  const [last, setLast] = useState<{ url: string; hits?: ManualHit[]; error?: unknown }>();
  useEffect(() => {
    const request = new AbortController();
    hitsAt(url, request.signal).then(
      (hits) => setLast({ url, hits }),
      (error: unknown) => request.signal.aborted || setLast({ url, error }),
    );
    return () => request.abort();
  }, [url]);
  const current = last?.url === url ? last : undefined;
  const results = current?.hits?.map(({ path, page, heading }) => ({
    href: path,
    label: heading,
    description: heading === page ? undefined : page,
    icon: IconBook,
  }));
  return <ResultGroup title={t('manual')} results={results} error={current?.error} />;
}

async function hitsAt(url: string, signal: AbortSignal): Promise<ManualHit[]> {
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error(`the search of the manual returned ${response.status}`);
  return response.json();
}
