import { AccountName, DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import type { GroupRule } from '../../platform/settings/settings.js';
import { isActive } from '../auth/account-state.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { NO_PASSWORD } from '../auth/password.js';
import { hasTotp, type UserRow, userRepository } from '../auth/user.repository.js';
import { findTenant } from '../tenants/tenants.service.js';
import { UserName } from '../users/user-input.js';
import type { ProvenPerson } from './claims.js';

interface Rights {
  role: string;
  tenantId: string | null;
}

export interface Admission {
  user: UserRow;
  /** What the sign-in did to the account, for the audit. */
  changes: ('create' | 'link' | 'role' | 'siteAccount')[];
  /** The user has lost the role that their groups gave. Their credentials have ended; commit that, then throw this. */
  refusal?: DrvsError;
}

/**
 * The user that this is, with the role that their groups give. Linked once, a user is known by the subject. A name, which
 * a provider may give to another some day, links only a member who is not linked yet and has no second factor.
 * @param newcomersTo the department of those whom no rule matches; null: they need an account already
 * @throws DrvsError NotAllowed with `details.refused`: `unknown`, `taken`, `unnameable` or `inactive`
 */
export async function knownPerson(
  tx: Transaction,
  person: ProvenPerson,
  newcomersTo: string | null,
  rules: readonly GroupRule[] = [],
): Promise<Admission> {
  const { subject: oidcSubject, name, displayName, email, groups = [] } = person;
  const rule = rules.find(({ group }) => groups.includes(group));
  const granted = rule ?? (newcomersTo === null ? null : { role: 'member', tenant: newcomersTo });
  const rights = async (): Promise<Rights | null> =>
    granted && {
      role: granted.role,
      tenantId: granted.tenant === null ? null : (await findTenant(tx, granted.tenant)).id,
    };

  const found =
    (await tx.user.findUnique({ where: { oidcSubject } })) ?? (await tx.user.findUnique({ where: { name } }));
  if (!found) {
    const given = await rights();
    if (given === null) throw refused('unknown', msg`there is no user ${name}`);
    if (!UserName.safeParse(name).success || person.isNameUnverified)
      throw refused('unnameable', `${name} is not a valid user name, or is not verified`);
    const profile = { name, displayName, email, oidcSubject, passwordHash: NO_PASSWORD };
    const user = await userRepository.create(tx, {
      ...profile,
      ...given,
      roleFromProvider: rule !== undefined,
    });
    return { user, changes: ['create'] };
  }

  let user = await userRepository.lock(tx, found.id);
  const changes: Admission['changes'] = [];
  if (user.oidcSubject !== oidcSubject) {
    const isPrivileged = user.role !== 'member' || hasTotp(user);
    if (user.oidcSubject !== null || isPrivileged || person.isNameUnverified)
      throw refused('taken', `${name} is already the name of another user`);
    changes.push('link');
  }
  if (!isActive(user)) throw refused('inactive', `the account ${user.name} is disabled or has expired`);
  user = await userRepository.linkIdentity(tx, user.id, {
    oidcSubject,
    displayName: user.displayName ?? displayName,
    email: user.email ?? email,
  });

  // A supra-administrator who was appointed here stays one, whatever the groups say.
  const followsGroups =
    rules.length > 0 && (user.roleFromProvider || (rule !== undefined && user.role !== 'supra-admin'));
  if (!followsGroups) return { user, changes };
  const given = await rights();
  const isSame = given?.role === user.role && given.tenantId === user.tenantId;
  if (isSame) {
    if (!user.roleFromProvider) user = await userRepository.revise(tx, user.id, { roleFromProvider: true });
    return { user, changes };
  }
  // The password goes too: a department's administrator may know it, and must not gain the new role by it.
  await credentialRepository.revokeAllOf(tx, user.id);
  const refusal = await obstacle(tx, user, given);
  const change = { ...(refusal ? {} : given), roleFromProvider: true, passwordHash: NO_PASSWORD };
  user = await userRepository.revise(tx, user.id, change);
  return { user, changes: refusal ? changes : [...changes, 'role'], refusal };
}

/** A department's administrator may have made the user, so every other way to sign in as them ends. A mapping that exists stays. */
export async function withSiteAccount(
  tx: Transaction,
  admission: Admission,
  siteAccount: string,
): Promise<Admission> {
  const { user, changes, refusal } = admission;
  if (refusal || user.siteAccount !== null || !AccountName.safeParse(siteAccount).success) return admission;
  await credentialRepository.revokeAllOf(tx, user.id);
  const change = { siteAccount, passwordHash: NO_PASSWORD, accountId: null };
  return { user: await userRepository.revise(tx, user.id, change), changes: [...changes, 'siteAccount'] };
}

async function obstacle(
  tx: Transaction,
  user: UserRow,
  given: Rights | null,
): Promise<DrvsError | undefined> {
  if (given === null) return refused('ungrouped', `${user.name} is no longer in a group that has access`);
  // As for an administrator: an owner is not moved away from their DRVMs.
  const isStuck =
    given.tenantId !== user.tenantId && (await tx.drvm.count({ where: { ownerId: user.id } })) > 0;
  return isStuck
    ? refused('owner', `${user.name} is now in another department, but still owns DRVMs`)
    : undefined;
}

const refused = (why: string, message: Localizable): DrvsError =>
  new DrvsError('NotAllowed', message, {
    details: { refused: why },
    hint: 'Ask an administrator of your department.',
  });
