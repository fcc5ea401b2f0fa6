import type { Metadata } from 'next';
import { CourseScreen } from './course-screen';

interface Props {
  params: Promise<{ course: string }>;
}

export async function generateMetadata({ params }: Props): Promise<Metadata> {
  return {
    title: decodeURIComponent((await params).course)
      .split('~')
      .at(-1),
  };
}

export default async function CoursePage({ params }: Props) {
  return <CourseScreen reference={decodeURIComponent((await params).course)} />;
}
