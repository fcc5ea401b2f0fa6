import { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { ReactNode } from 'react';
import { SessionGate } from '@/session/session';
import { OpenScreen } from './open-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('applications'))('title') };
}

export default async function OpenPage({
  searchParams,
}: {
  searchParams: Promise<Record<string, string | undefined>>;
}): Promise<ReactNode> {
  const { drvm = '', application = '' } = await searchParams;
  return (
    <SessionGate>
      <OpenScreen drvm={drvm} application={application} />
    </SessionGate>
  );
}
