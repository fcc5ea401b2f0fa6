import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { DrvmPageProps } from '../page-props';
import { FilesScreen } from './files-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('files');
  return { title: t('title', { name: decodeURIComponent((await params).name) }) };
}

export default async function FilesPage({ params, searchParams }: DrvmPageProps) {
  return <FilesScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
