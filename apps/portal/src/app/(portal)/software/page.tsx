import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { SoftwareScreen } from './software-screen';

export const generateMetadata = pageTitle('shell.software');

export default function Page(): ReactNode {
  return <SoftwareScreen />;
}
