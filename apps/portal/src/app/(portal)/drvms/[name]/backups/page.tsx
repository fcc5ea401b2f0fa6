import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { DrvmBackupsScreen } from './drvm-backups-screen';

export const generateMetadata = namedPageTitle('backups.titleOf');

export default async function DrvmBackupsPage({ params, searchParams }: DrvmPageProps) {
  return (
    <DrvmBackupsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />
  );
}
