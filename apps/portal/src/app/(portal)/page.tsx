import type { Metadata } from 'next';
import { cookies } from 'next/headers';
import { getTranslations } from 'next-intl/server';
import { answersTo } from '@/graphql/answers';
import { ClusterMapQuery } from '@/graphql/cluster';
import { Known } from '@/graphql/provider';
import { FIRST_STEPS_COOKIE } from '@/parts/cookies';
import { StartScreen } from './start-screen';

export async function generateMetadata(): Promise<Metadata> {
  return { title: (await getTranslations('cluster'))('title') };
}

export default async function ClusterPage() {
  const areStepsAside = (await cookies()).has(FIRST_STEPS_COOKIE);
  return (
    <Known answers={await answersTo(ClusterMapQuery)}>
      <StartScreen areStepsAside={areStepsAside} />
    </Known>
  );
}
