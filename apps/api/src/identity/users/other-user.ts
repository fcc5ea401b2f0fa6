import { DrvsError } from '@drvs/contracts';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import type { Database, Transaction } from '../../platform/database/database.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { requireMayIssue } from '../auth/credential-guard.js';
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
    requireMayIssue(actor, user);
    await userRepository.unlinkFrom(tx, id);
    return work(tx, user);
  });
}
