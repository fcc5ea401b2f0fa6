import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { FilesScreen } from './files-screen';

export const generateMetadata = namedPageTitle('files.title');

export default async function FilesPage({ params, searchParams }: DrvmPageProps) {
  return <FilesScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
