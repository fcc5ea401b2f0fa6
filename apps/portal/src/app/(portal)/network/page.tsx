import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { NetworkScreen } from './network-screen';

export const generateMetadata = pageTitle('shell.network');

export default function Page(): ReactNode {
  return <NetworkScreen />;
}
