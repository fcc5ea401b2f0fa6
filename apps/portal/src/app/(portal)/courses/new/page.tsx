import { pageTitle } from '@/i18n/page-title';
import { NewCourseScreen } from './new-course-screen';

export const generateMetadata = pageTitle('courses.create');

export default function NewCoursePage() {
  return <NewCourseScreen />;
}
