import type { Metadata } from 'next';
import type { ReactNode } from 'react';
import type { DrvmPageProps } from '../page-props';
import { ConfigurationScreen } from './configuration-screen';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  return { title: decodeURIComponent((await params).name) };
}

export default async function ConfigurationPage({ params, searchParams }: DrvmPageProps): Promise<ReactNode> {
  return (
    <ConfigurationScreen
      name={decodeURIComponent((await params).name)}
      id={(await searchParams).id ?? null}
    />
  );
}
