import type { Metadata } from 'next';
import { getTranslations } from 'next-intl/server';
import { DrvmsQuery } from '@/graphql/drvm';
import { prefetch } from '@/graphql/prefetch';
import { Prefetched } from '@/graphql/provider';
import { DrvmsScreen } from './drvms-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('drvms'))('title') };
}

export default async function DrvmsPage() {
  return (
    <Prefetched responses={await prefetch(DrvmsQuery)}>
      <DrvmsScreen />
    </Prefetched>
  );
}
