import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { DrvmPageProps } from '../page-props';
import { RunsScreen } from './runs-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('runs');
  return { title: t('title', { name: decodeURIComponent((await params).name) }) };
}

export default async function RunsPage({ params, searchParams }: DrvmPageProps) {
  return <RunsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
