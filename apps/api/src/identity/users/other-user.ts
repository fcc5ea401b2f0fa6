import { DrvsError, msg } from '@drvs/contracts';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import type { Database, Transaction } from '../../platform/database/database.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { NO_PASSWORD } from '../auth/password.js';
import { findUser, type UserRow, userRepository } from '../auth/user.repository.js';

/**
 * Runs `work` on the locked row of a user whom the actor administers. The actor's own account is refused: a stolen token
 * or session must not be enough to take it over.
 * @param instead the hint for who names their own account
 */
export async function administer<T>(
  database: Database,
  actor: Actor,
  reference: string,
  instead: string,
  work: (tx: Transaction, user: UserRow) => Promise<T>,
): Promise<T> {
  requirePermission(actor, 'user:write');
  const { id, generation } = await database.as(actor, (tx) => findUser(tx, reference));
  if (id === actor.userId)
    throw new DrvsError('NotAllowed', 'an administrator cannot do this to their own account', {
      hint: instead,
    });
  return database.system(async (tx) => {
    const user = await userRepository.lock(tx, id);
    requireGeneration(`the user ${user.name}`, generation, user.generation);
    refuseFellow(actor, user);
    await userRepository.unlinkFrom(tx, id);
    return work(tx, user);
  });
}

/** A department's administrator must not be able to sign in as another, or as one of the site's accounts. One who has no credentials yet can be invited. */
export function refuseFellow(
  actor: Actor,
  { id, name, role, passwordHash, oidcSubject, siteAccount }: UserRow,
): void {
  if (actor.role === 'tenant-admin' && siteAccount !== null && id !== actor.userId)
    throw new DrvsError(
      'NotAllowed',
      msg`${name} has one of the site's accounts, so you cannot change how they sign in`,
      { hint: 'Ask a supra-administrator.' },
    );
  if (actor.role !== 'tenant-admin' || role !== 'tenant-admin' || id === actor.userId) return;
  if (passwordHash === NO_PASSWORD && oidcSubject === null) return;
  throw new DrvsError(
    'NotAllowed',
    msg`${name} is an administrator too, so you cannot change how they sign in`,
    {
      hint: 'Ask a supra-administrator.',
    },
  );
}
