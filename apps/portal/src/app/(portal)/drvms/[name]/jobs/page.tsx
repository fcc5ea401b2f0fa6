import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { type ReactNode } from 'react';
import type { DrvmPageProps } from '../page-props';
import { JobsScreen } from './jobs-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('jobs');
  return { title: t('title', { name: decodeURIComponent((await params).name) }) };
}

export default async function JobsPage({ params, searchParams }: DrvmPageProps): Promise<ReactNode> {
  return <JobsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
