import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { LaunchScreen } from './launch-screen';

export const generateMetadata = pageTitle('lti.title');

export default async function LaunchPage({
  searchParams,
}: {
  searchParams: Promise<Record<string, string | undefined>>;
}): Promise<ReactNode> {
  return <LaunchScreen refused={(await searchParams).refused} />;
}
