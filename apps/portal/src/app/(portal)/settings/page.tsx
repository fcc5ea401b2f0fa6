import { pageTitle } from '@/i18n/page-title';
import { SettingsScreen } from './settings-screen';

export const generateMetadata = pageTitle('settings.title');

export default function SettingsPage() {
  return <SettingsScreen />;
}
