import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { ImagesScreen } from './images-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('images'))('title') };
}

export default function ImagesPage() {
  return <ImagesScreen />;
}
