import { pageTitle } from '@/i18n/page-title';
import { OperationsScreen } from './operations-screen';

export const generateMetadata = pageTitle('operations.title');

export default function OperationsPage() {
  return <OperationsScreen />;
}
