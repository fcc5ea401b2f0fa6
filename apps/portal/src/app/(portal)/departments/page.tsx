import { pageTitle } from '@/i18n/page-title';
import { DepartmentsScreen } from './departments-screen';

export const generateMetadata = pageTitle('departments.title');

export default function DepartmentsPage() {
  return <DepartmentsScreen />;
}
