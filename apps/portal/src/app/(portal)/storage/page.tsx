import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { StorageScreen } from './storage-screen';

export const generateMetadata = pageTitle('shell.storage');

export default function Page(): ReactNode {
  return <StorageScreen />;
}
