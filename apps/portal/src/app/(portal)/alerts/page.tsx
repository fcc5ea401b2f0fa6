import { pageTitle } from '@/i18n/page-title';
import { AlertsScreen } from './alerts-screen';

export const generateMetadata = pageTitle('alerts.title');

export default function AlertsPage() {
  return <AlertsScreen />;
}
