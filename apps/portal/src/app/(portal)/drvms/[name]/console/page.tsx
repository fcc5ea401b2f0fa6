import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { DrvmPageProps } from '../page-props';
import { ConsoleScreen } from './console-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('console');
  return { title: t('title', { name: decodeURIComponent((await params).name) }) };
}

export default async function ConsolePage({ params, searchParams }: DrvmPageProps) {
  return (
    <ConsoleScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />
  );
}
