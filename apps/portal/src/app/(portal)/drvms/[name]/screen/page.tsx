import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import type { DrvmPageProps } from '../page-props';
import { GuestScreen } from './guest-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  const t = await getTranslations('guests.screen');
  return { title: t('title', { name: decodeURIComponent((await params).name) }) };
}

export default async function ScreenPage({ params, searchParams }: DrvmPageProps): Promise<ReactNode> {
  return <GuestScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
