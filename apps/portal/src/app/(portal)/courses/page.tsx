import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { CoursesScreen } from './courses-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('courses'))('title') };
}

export default function CoursesPage() {
  return <CoursesScreen />;
}
