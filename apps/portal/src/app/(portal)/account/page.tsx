import { pageTitle } from '@/i18n/page-title';
import { AccountScreen } from './account-screen';

export const generateMetadata = pageTitle('account.title');

export default function AccountPage() {
  return <AccountScreen />;
}
