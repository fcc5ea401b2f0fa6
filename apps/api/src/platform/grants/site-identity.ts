/** The site account under which each open request or connection works, so that CredentialWatch can end it after a new mapping. */
import { DrvsError } from '@drvs/contracts';
import { type Actor, ownerIdOf } from '../access/actor.js';
import type { Database } from '../database/database.js';

/** Each request or connection has an Actor object of its own. */
const siteAccounts = new WeakMap<Actor, string>();

/** The first account counts, because a connection's open shells keep it. */
export function relyOnSiteAccount(actor: Actor, siteAccount: string): void {
  if (!siteAccounts.has(actor)) siteAccounts.set(actor, siteAccount);
}

/** @returns the actors whose user no longer has the site account on which they rely */
export async function withFormerSiteAccount(
  database: Database,
  actors: readonly Actor[],
): Promise<Set<Actor>> {
  const relying = actors.filter((actor) => siteAccounts.has(actor));
  if (relying.length === 0) return new Set();
  const users = await database.unrestricted.user.findMany({
    where: { id: { in: [...new Set(relying.map((actor) => ownerIdOf(actor)!))] } },
    select: { id: true, siteAccount: true },
  });
  const current = new Map(users.map(({ id, siteAccount }) => [id, siteAccount]));
  return new Set(relying.filter((actor) => current.get(ownerIdOf(actor)!) !== siteAccounts.get(actor)));
}

export const siteAccountChanged = (): DrvsError =>
  new DrvsError('NotAllowed', 'your site account was changed or removed', {
    hint: 'Connect again, or ask a supra-administrator.',
  });
