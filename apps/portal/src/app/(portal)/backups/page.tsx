import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { BackupsScreen } from './backups-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('backups'))('title') };
}

export default function BackupsPage() {
  return <BackupsScreen />;
}
