import { DrvsError } from '@drvs/contracts';
import type { Actor } from '../../platform/access/actor.js';
import type { Transaction } from '../../platform/database/database.js';
import { credentialRepository } from './credential.repository.js';

/** Orders all issuing and revoking of one user's credentials, so that none slips past a concurrent revocation. */
export async function lockCredentials(tx: Transaction, userId: string | null): Promise<void> {
  await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.credentials'), hashtext(${userId ?? ''}))`;
}

/**
 * Call before issuing a credential. The issuer's own stays valid until the transaction ends.
 * @returns when the issuer's token expires; null for never, and for a session
 * @throws DrvsError NotAuthenticated when it was revoked after the request arrived
 */
export async function lockIssuer(tx: Transaction, actor: Actor): Promise<Date | null> {
  const { userId, tokenId, userGeneration: generation } = actor;
  await lockCredentials(tx, userId);
  if (tokenId !== null) {
    const token = await tx.apiToken.findFirst({ where: { id: tokenId, revokedAt: null } });
    if (token) return token.expiresAt;
  } else if (userId === null || (await tx.user.count({ where: { id: userId, generation } })) > 0) return null;
  throw new DrvsError('NotAuthenticated', 'your credentials changed during this request', {
    hint: 'Sign in again.',
  });
}

/** Null means never. */
export function earliest<T extends Date | null>(wanted: T, limit: Date | null): T | Date {
  return limit !== null && (wanted === null || limit < wanted) ? limit : wanted;
}

/** The ids of a token and of all its descendants. */
export async function lineageOf(tx: Transaction, id: string): Promise<string[]> {
  const rows = await tx.$queryRaw<{ id: string }[]>`
    WITH RECURSIVE lineage (id) AS (
      SELECT ${id}::text
      UNION SELECT t.id FROM api_token t JOIN lineage ON t.parent_id = lineage.id WHERE t.revoked_at IS NULL
    ) SELECT id FROM lineage`;
  return rows.map((row) => row.id);
}

/** Under `lockCredentials`. @returns the ids of the descendants that were revoked with it */
export async function revokeLineage(tx: Transaction, id: string): Promise<string[]> {
  const ids = await lineageOf(tx, id);
  await credentialRepository.revokeTokens(tx, ids);
  return ids.filter((each) => each !== id);
}
