import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { DrvmPageProps } from '../page-props';
import { DrvmBackupsScreen } from './drvm-backups-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('backups');
  return { title: t('titleOf', { name: decodeURIComponent((await params).name) }) };
}

export default async function DrvmBackupsPage({ params, searchParams }: DrvmPageProps) {
  return (
    <DrvmBackupsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />
  );
}
