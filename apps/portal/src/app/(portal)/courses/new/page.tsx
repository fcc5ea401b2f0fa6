import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { NewCourseScreen } from './new-course-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('courses'))('create') };
}

export default function NewCoursePage() {
  return <NewCourseScreen />;
}
