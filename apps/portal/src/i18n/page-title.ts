import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';

/** The `generateMetadata` of a page whose title is the message `key`. */
export function pageTitle(key: string): () => Promise<Metadata> {
  return async () => ({ title: (await getTranslations())(key) });
}

/** Like `pageTitle`, for a message that includes the `[name]` of the page's path. */
export function namedPageTitle(
  key: string,
): (page: { params: Promise<{ name: string }> }) => Promise<Metadata> {
  return async ({ params }) => {
    const t = await getTranslations();
    return { title: t(key, { name: decodeURIComponent((await params).name) }) };
  };
}
