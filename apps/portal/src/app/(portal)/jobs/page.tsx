import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { JobsScreen } from './jobs-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('shell'))('jobs') };
}

export default function Page(): ReactNode {
  return <JobsScreen />;
}
