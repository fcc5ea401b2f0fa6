import { pageTitle } from '@/i18n/page-title';
import { CoursesScreen } from './courses-screen';

export const generateMetadata = pageTitle('courses.title');

export default function CoursesPage() {
  return <CoursesScreen />;
}
