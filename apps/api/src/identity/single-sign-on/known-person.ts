import { DrvsError } from '@drvs/contracts';
import { newSecret } from '../../platform/access/secrets.js';
import type { Transaction } from '../../platform/database/database.js';
import { hashPassword } from '../auth/password.js';
import { findTenant } from '../tenants/tenants.service.js';
import { type UserRow, userRepository, WITH_TENANT } from '../users/user.repository.js';
import { UserName } from '../users/user-input.js';

/** Whom the identity provider has proven it to be. */
export interface ProvenPerson {
  /** `issuer|sub`: never given to another. */
  subject: string;
  name: string;
}

/**
 * The user that this is. Linked once, a user is known by the subject; a name alone, which a provider may give to another
 * some day, links only who is not linked yet, and never a supra-administrator.
 * @param newcomersTo the department of who is not known; null: they are refused
 * @throws DrvsError NotAllowed with `details.refused`: `unknown`, `taken` or `unnameable`
 */
export async function knownPerson(
  tx: Transaction,
  { subject, name }: ProvenPerson,
  newcomersTo: string | null,
): Promise<UserRow> {
  const linked = await tx.user.findUnique({ where: { oidcSubject: subject }, include: WITH_TENANT });
  if (linked) return linked;
  const named = await tx.user.findUnique({ where: { name } });
  if (named) {
    if (named.oidcSubject !== null || named.role === 'supra-admin')
      throw refused('taken', `${name} is already the name of another user`);
    return userRepository.linkIdentity(tx, named.id, subject);
  }
  if (newcomersTo === null) throw refused('unknown', `there is no user ${name}`);
  if (!UserName.safeParse(name).success) throw refused('unnameable', `${name} is not a valid user name`);
  const { id: tenantId } = await findTenant(tx, newcomersTo);
  // Nobody knows it: an administrator can give a password later.
  const passwordHash = await hashPassword(newSecret());
  return userRepository.create(tx, { name, role: 'member', tenantId, passwordHash, oidcSubject: subject });
}

const refused = (why: string, message: string): DrvsError =>
  new DrvsError('NotAllowed', message, {
    details: { refused: why },
    hint: 'An administrator of your department can add you.',
  });
