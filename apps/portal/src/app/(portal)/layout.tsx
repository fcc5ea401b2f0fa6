import type { ReactNode } from 'react';
import { prefetch } from '@/graphql/prefetch';
import { Prefetched } from '@/graphql/provider';
import { MeQuery, SiteQuery } from '@/graphql/session';
import { SessionGate } from '@/session/session';
import { Shell } from '@/shell/shell';

export default async function PortalLayout({ children }: { children: ReactNode }) {
  return (
    <Prefetched responses={await prefetch(MeQuery, SiteQuery)}>
      <SessionGate>
        <Shell>{children}</Shell>
      </SessionGate>
    </Prefetched>
  );
}
