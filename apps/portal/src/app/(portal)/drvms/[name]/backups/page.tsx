import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { DrvmBackupsScreen } from './drvm-backups-screen';

interface Props {
  params: Promise<{ name: string }>;
  searchParams: Promise<{ id?: string }>;
}

export async function generateMetadata({ params }: Props): Promise<Metadata> {
  const t = await getTranslations('backups');
  return { title: t('titleOf', { name: decodeURIComponent((await params).name) }) };
}

export default async function DrvmBackupsPage({ params, searchParams }: Props) {
  return (
    <DrvmBackupsScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />
  );
}
