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
 * a provider may give to another some day, is not enough for a link: see `mayLink`.
 * @param newcomersTo the department of those whom no rule matches; null: they need an account already
 * @throws DrvsError NotAllowed with `details.refused`: `unknown`, `taken`, `unnameable`, `inactive` or `overage`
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
  // Unknown groups must neither take a role away nor confirm it.
  if (person.areGroupsWithheld && rules.length > 0 && (!found || found.roleFromProvider))
    throw refused(
      'overage',
      msg`the identity provider left out the groups of ${name}, as Entra ID does above 200 groups; have it send only the groups that are assigned to the application`,
    );
  if (!found) {
    const given = await rights();
    if (given === null) throw refused('unknown', msg`there is no user ${name}`);
    if (!UserName.safeParse(name).success || person.isNameUnverified)
      throw refused('unnameable', msg`${name} is not a valid user name, or is not verified`);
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
    if (!(await mayLink(tx, user, person)))
      throw new DrvsError('NotAllowed', msg`${name} is already the name of another user`, {
        details: { refused: 'taken' },
        hint: 'If that user is you, sign in with your DRVS password and allow the link under Your account, or ask an administrator.',
      });
    // Whoever handed out the invitation could still set a password with it.
    await credentialRepository.revokeLinksOf(tx, user.id);
    changes.push('link');
  }
  if (!isActive(user)) throw refused('inactive', msg`the account ${user.name} is disabled or has expired`);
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

/** A link by name needs the choice of the user or an administrator, or an unused invitation for the person's own address. */
async function mayLink(tx: Transaction, user: UserRow, person: ProvenPerson): Promise<boolean> {
  if (user.oidcSubject !== null || user.role !== 'member' || person.isNameUnverified) return false;
  if (user.linksByName) return true;
  const isUnused = user.passwordHash === NO_PASSWORD && user.accountId === null && !hasTotp(user);
  if (!isUnused || ![person.email, person.name].some((address) => address === user.email)) return false;
  const invitation = { userId: user.id, purpose: 'invitation', usedAt: null, revokedAt: null };
  return (await tx.accountLink.count({ where: invitation })) > 0;
}

/** Maps the user to the site account of their name in the directory, also after a rename. An administrator's mapping stays. */
export async function withSiteAccount(
  tx: Transaction,
  admission: Admission,
  person: ProvenPerson,
): Promise<Admission> {
  const { user, changes, refusal } = admission;
  const siteAccount = AccountName.safeParse(person.siteAccount).data ?? null;
  const isMappedByHand = user.siteAccount !== null && !user.siteAccountFromDirectory;
  // Earlier releases gave names in lower case, and DRVMs know the account by that spelling.
  const isSame = user.siteAccount?.toLowerCase() === siteAccount?.toLowerCase();
  if (refusal || isMappedByHand || isSame) return admission;
  if (user.siteAccount === null) {
    // A department's administrator may have made the user, so every other way to sign in as them ends.
    await credentialRepository.revokeAllOf(tx, user.id);
    await userRepository.revise(tx, user.id, { passwordHash: NO_PASSWORD, accountId: null });
  }
  return { user: await remap(tx, user.id, siteAccount), changes: [...changes, 'siteAccount'] };
}

/** The directory has given the name to this person, so other entries lose its site account. @returns their users */
export async function unmapFormerHolders(
  tx: Transaction,
  { name, siteAccount = name, subject }: ProvenPerson,
): Promise<UserRow[]> {
  const names = [name, siteAccount.toLowerCase()];
  const holders = await tx.$queryRaw<{ id: string }[]>`SELECT id FROM app_user
    WHERE lower(site_account) = ANY(${names}) AND site_account_from_directory AND oidc_subject <> ${subject} ORDER BY id`;
  const unmapped: UserRow[] = [];
  for (const { id } of holders) {
    const held = (await userRepository.lock(tx, id)).siteAccount ?? '';
    if (names.includes(held.toLowerCase())) unmapped.push(await remap(tx, id, null));
  }
  return unmapped;
}

async function remap(tx: Transaction, userId: string, siteAccount: string | null): Promise<UserRow> {
  await credentialRepository.endSessions(tx, { userId });
  return userRepository.revise(tx, userId, { siteAccount, siteAccountFromDirectory: siteAccount !== null });
}

async function obstacle(
  tx: Transaction,
  user: UserRow,
  given: Rights | null,
): Promise<DrvsError | undefined> {
  if (given === null) return refused('ungrouped', msg`${user.name} is no longer in a group that has access`);
  // As for an administrator: an owner is not moved away from their DRVMs.
  const isStuck =
    given.tenantId !== user.tenantId && (await tx.drvm.count({ where: { ownerId: user.id } })) > 0;
  return isStuck
    ? refused('owner', msg`${user.name} is now in another department, but still owns DRVMs`)
    : undefined;
}

const refused = (why: string, message: Localizable): DrvsError =>
  new DrvsError('NotAllowed', message, {
    details: { refused: why },
    hint: 'Ask an administrator of your department.',
  });
