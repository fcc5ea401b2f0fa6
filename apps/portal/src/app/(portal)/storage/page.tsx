import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { StorageScreen } from './storage-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('shell'))('storage') };
}

export default function Page(): ReactNode {
  return <StorageScreen />;
}
