import { DrvsError, msg, type UserView } from '@drvs/contracts';

export interface AccountTerms {
  disabled: boolean;
  expiresAt: Date | null;
}

export function accountState({ disabled, expiresAt }: AccountTerms): UserView['state'] {
  if (disabled) return 'disabled';
  return expiresAt !== null && expiresAt <= new Date() ? 'expired' : 'active';
}

export const isActive = (account: AccountTerms): boolean => accountState(account) === 'active';

/** Only for a caller who has proven to be this user, or administers it. @throws DrvsError AccountInactive */
export function requireActive(user: AccountTerms & { name: string }): void {
  const state = accountState(user);
  if (state === 'active') return;
  const [fact, remedy] = state === 'disabled' ? ['is disabled', 'enable'] : ['has expired', 'extend'];
  throw new DrvsError('AccountInactive', msg`the account ${user.name} ${fact}`, {
    hint: msg`An administrator can ${remedy} it.`,
    details: { state },
  });
}

export const onHold = (code: 'AccountInactive' | 'NotAuthenticated'): DrvsError =>
  new DrvsError(code, 'DRVS was restored from a backup, and its accounts and tokens are on hold', {
    hint: "A supra-administrator ends the hold with `drvs recovery confirm`. They use the token that the restore printed, or `drvs user recover` on the API's host.",
  });
