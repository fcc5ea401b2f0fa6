import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { NodesScreen } from './nodes-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('shell'))('nodes') };
}

export default function Page(): ReactNode {
  return <NodesScreen />;
}
