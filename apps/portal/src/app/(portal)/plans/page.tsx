import { pageTitle } from '@/i18n/page-title';
import { PlansScreen } from './plans-screen';

export const generateMetadata = pageTitle('plans.title');

export default function PlansPage() {
  return <PlansScreen />;
}
