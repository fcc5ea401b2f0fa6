import { useQuery } from 'urql';
import { ProfileQuery } from '@/graphql/account';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { useViewer } from '@/session/session';

/** The viewer's own folder. Undefined where the people share an account, and for somebody who may only look. */
export function useHome({ id, accounts }: { id: string; accounts?: string | null }): string | undefined {
  const viewer = useViewer();
  const hasHome = allows(useDrvmAccess(id), 'use') && !!accounts;
  const [profile] = useQuery({
    query: ProfileQuery,
    variables: { name: viewer.name },
    pause: accounts !== 'site',
  });
  const login = accounts === 'site' ? profile.data?.user?.siteAccount : viewer.name;
  return hasHome && login ? `/home/${login}` : undefined;
}
