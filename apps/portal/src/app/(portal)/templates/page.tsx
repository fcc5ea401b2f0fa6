import { pageTitle } from '@/i18n/page-title';
import { TemplatesScreen } from './templates-screen';

export const generateMetadata = pageTitle('templates.title');

export default function TemplatesPage() {
  return <TemplatesScreen />;
}
