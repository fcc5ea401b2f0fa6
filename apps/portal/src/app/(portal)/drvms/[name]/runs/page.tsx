import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { RunsScreen } from './runs-screen';

export const generateMetadata = namedPageTitle('runs.title');

export default async function RunsPage({ params, searchParams }: DrvmPageProps) {
  return <RunsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
