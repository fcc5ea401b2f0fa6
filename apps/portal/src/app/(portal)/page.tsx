import { cookies } from 'next/headers';
import { ClusterMapQuery } from '@/graphql/cluster';
import { prefetch } from '@/graphql/prefetch';
import { Prefetched } from '@/graphql/provider';
import { pageTitle } from '@/i18n/page-title';
import { FIRST_STEPS_COOKIE } from '@/parts/cookies';
import { StartScreen } from './start-screen';

export const generateMetadata = pageTitle('cluster.title');

export default async function ClusterPage() {
  const areStepsAside = (await cookies()).has(FIRST_STEPS_COOKIE);
  return (
    <Prefetched responses={await prefetch(ClusterMapQuery)}>
      <StartScreen areStepsAside={areStepsAside} />
    </Prefetched>
  );
}
