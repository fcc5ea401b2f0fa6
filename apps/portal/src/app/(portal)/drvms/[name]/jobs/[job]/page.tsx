import type { ReactNode } from 'react';
import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../../page-props';
import { JobScreen } from './job-screen';

export const generateMetadata = namedPageTitle('jobs.title');

export default async function JobPage({
  params,
  searchParams,
}: Pick<DrvmPageProps, 'searchParams'> & {
  params: Promise<{ name: string; job: string }>;
}): Promise<ReactNode> {
  const { name, job } = await params;
  return (
    <JobScreen
      name={decodeURIComponent(name)}
      id={(await searchParams).id ?? null}
      job={decodeURIComponent(job)}
    />
  );
}
