import { type ReactNode } from 'react';
import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { JobsScreen } from './jobs-screen';

export const generateMetadata = namedPageTitle('jobs.title');

export default async function JobsPage({ params, searchParams }: DrvmPageProps): Promise<ReactNode> {
  return <JobsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
