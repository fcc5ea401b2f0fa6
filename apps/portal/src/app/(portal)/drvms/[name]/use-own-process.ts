import { DrvmAccountsQuery } from '@/graphql/people';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';

/** With personal accounts, a member's or an auditor's own processes are those of their account. Otherwise all count. */
export function useIsOwnProcess(
  { id, accounts }: { id: string; accounts?: string | null },
  isUp: boolean,
): (process: { account?: string | null }) => boolean {
  const isPersonal = ['member', 'auditor'].includes(useViewer().role) && !!accounts && accounts !== 'shared';
  const { data } = usePolledQuery({
    query: DrvmAccountsQuery,
    variables: { drvm: id },
    pause: !isPersonal || !isUp,
  });
  const own = data?.drvmAccounts.find(({ isOwn }) => isOwn)?.name;
  return ({ account }) => !isPersonal || (own !== undefined && account === own);
}
