import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { NodesScreen } from './nodes-screen';

export const generateMetadata = pageTitle('shell.nodes');

export default function Page(): ReactNode {
  return <NodesScreen />;
}
