import type { ReactNode } from 'react';
import { namedPageTitle } from '@/i18n/page-title';
import type { DrvmPageProps } from '../page-props';
import { GuestScreen } from './guest-screen';

export const generateMetadata = namedPageTitle('guests.screen.title');

export default async function ScreenPage({ params, searchParams }: DrvmPageProps): Promise<ReactNode> {
  return <GuestScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
