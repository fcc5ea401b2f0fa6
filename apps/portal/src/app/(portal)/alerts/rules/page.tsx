import { pageTitle } from '@/i18n/page-title';
import { RulesScreen } from './rules-screen';

export const generateMetadata = pageTitle('alertRules.title');

export default function RulesPage() {
  return <RulesScreen />;
}
