import { pageTitle } from '@/i18n/page-title';
import { BackupsScreen } from './backups-screen';

export const generateMetadata = pageTitle('backups.title');

export default function BackupsPage() {
  return <BackupsScreen />;
}
