import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { ConsoleScreen } from './console-screen';

export const generateMetadata = namedPageTitle('console.title');

export default async function ConsolePage({ params, searchParams }: DrvmPageProps) {
  return (
    <ConsoleScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />
  );
}
