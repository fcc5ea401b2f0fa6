import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { JobsScreen } from './jobs-screen';

export const generateMetadata = pageTitle('shell.jobs');

export default function Page(): ReactNode {
  return <JobsScreen />;
}
