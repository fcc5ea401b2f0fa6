import type { Metadata } from 'next';
import { cookies } from 'next/headers';
import { getTranslations } from 'next-intl/server';
import { ClusterMapQuery } from '@/graphql/cluster';
import { prefetch } from '@/graphql/prefetch';
import { Prefetched } from '@/graphql/provider';
import { FIRST_STEPS_COOKIE } from '@/parts/cookies';
import { StartScreen } from './start-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('cluster'))('title') };
}

export default async function ClusterPage() {
  const areStepsAside = (await cookies()).has(FIRST_STEPS_COOKIE);
  return (
    <Prefetched responses={await prefetch(ClusterMapQuery)}>
      <StartScreen areStepsAside={areStepsAside} />
    </Prefetched>
  );
}
