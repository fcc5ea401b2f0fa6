import { pageTitle } from '@/i18n/page-title';
import { UsageScreen } from './usage-screen';

export const generateMetadata = pageTitle('usage.title');

export default function UsagePage() {
  return <UsageScreen />;
}
