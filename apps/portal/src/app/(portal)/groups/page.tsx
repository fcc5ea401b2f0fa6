import { pageTitle } from '@/i18n/page-title';
import { GroupsScreen } from './groups-screen';

export const generateMetadata = pageTitle('groups.title');

export default function GroupsPage() {
  return <GroupsScreen />;
}
