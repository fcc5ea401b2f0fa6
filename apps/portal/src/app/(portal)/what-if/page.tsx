import { pageTitle } from '@/i18n/page-title';
import { WhatIfScreen } from './what-if-screen';

export const generateMetadata = pageTitle('whatIf.title');

export default function WhatIfPage() {
  return <WhatIfScreen />;
}
