import { Asker, includesAccess, isGoverned } from '@drvs/contracts';
import { type Actor, ownerIdOf } from '../../platform/access/actor.js';
import { Transaction } from '../../platform/database/database.js';
import {
  accessTo,
  admittedDepartmentOf,
  requireAccess,
  personOf as userOf,
} from '../../platform/grants/drvm-access.js';
import { relyOnSiteAccount } from '../../platform/grants/site-identity.js';
import { DrvmRow } from '../model/drvm-view.js';
import { peopleSettingsOf } from './drvm-people.js';

/** The name under which a DRVM knows an actor's work. A token works for its owner. */
export const personOf = ({ owner, name }: Actor): string => owner ?? name;

/**
 * The person behind a request, for a DRVM that tells its people apart. A token that was made for another role is a person of its
 * own, and so is an administrator who views as somebody else.
 * @param tx bound to the actor
 */
export async function askerFor(tx: Transaction, actor: Actor, drvm: DrvmRow): Promise<Asker | undefined> {
  const settings = peopleSettingsOf(drvm.request);
  if (!isGoverned(settings)) return undefined;
  const held = (await accessTo(tx, actor, [drvm.id]))(drvm.id);
  const access =
    (['manage', 'use'] as const).find((each) => !actor.viewedUserId && includesAccess(held, each)) ?? 'view';
  // A connection must not outlast the right on which it relies.
  if (access === 'manage') await requireAccess(tx, actor, drvm, access);
  const id = await personIdOf(tx, actor);
  const isCoordinator = settings.projects?.some(({ coordinators }) =>
    coordinators?.some((each) => each.id === id),
  );
  const isToken = settings.accounts !== undefined && id.startsWith(TOKEN_PREFIX);
  const departmentId = admittedDepartmentOf(actor, drvm);
  const user =
    settings.accounts === 'site' && !isToken
      ? await tx.user.findFirst({ where: { id, tenantId: departmentId ?? drvm.tenantId } })
      : null;
  if (user?.siteAccount) relyOnSiteAccount(actor, user.siteAccount);
  return {
    id,
    access,
    ...((access === 'manage' || isCoordinator) &&
      (await isAccountExposed(tx, drvm.id, id)) && { isAccountExposed: true }),
    ...(access !== 'manage' && (actor.limited || id.startsWith(TOKEN_PREFIX)) && { isLimited: true }),
    name: isToken ? `token-${id.slice(-8)}` : personOf(actor),
    siteAccount: user?.siteAccount ?? undefined,
    ...(departmentId && { departmentId }),
    ...(actor.tenantId === null && { isClusterWide: true }),
  };
}

async function isAccountExposed(tx: Transaction, drvmId: string, personId: string): Promise<boolean> {
  const [row] = await tx.$queryRaw<
    { is: boolean }[]
  >`SELECT is_account_exposed(${drvmId}::uuid, ${personId}) AS is`;
  return row!.is;
}

export const TOKEN_PREFIX = 'token:';

/** The id of whom `personOf` names. A token without an owner must not pass for a user of its name. */
export const submitterIdOf = (actor: Actor): string => ownerIdOf(actor) ?? `${TOKEN_PREFIX}${actor.tokenId}`;

/** Whose work a request to a DRVM starts. */
export const submitterOf = (actor: Actor): { user: string; personId: string } => ({
  user: personOf(actor),
  personId: submitterIdOf(actor),
});

/** @param tx bound to the actor */
export async function personIdOf(tx: Transaction, { tokenId, userId, limited }: Actor): Promise<string> {
  if (limited?.isPerson) return limited.ownerId!;
  return (tokenId === null ? userId : await userOf(tx)) ?? `${TOKEN_PREFIX}${tokenId}`;
}
