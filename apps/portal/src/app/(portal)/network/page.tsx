import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { NetworkScreen } from './network-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('shell'))('network') };
}

export default function Page(): ReactNode {
  return <NetworkScreen />;
}
