import { pageTitle } from '@/i18n/page-title';
import { ActivityScreen } from './activity-screen';

export const generateMetadata = pageTitle('activity.title');

export default function ActivityPage() {
  return <ActivityScreen />;
}
