import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { SoftwareScreen } from './software-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('shell'))('software') };
}

export default function Page(): ReactNode {
  return <SoftwareScreen />;
}
