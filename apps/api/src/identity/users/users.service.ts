import { DrvsError, msg, type Page, type UserView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requireGrantable, requirePermission } from '../../platform/access/permissions.js';
import { newPassword } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { alreadyExists } from '../../platform/database/sql-state.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { accountState, isActive } from '../auth/account-state.js';
import { roleOf } from '../auth/actors.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { requireMayIssue } from '../auth/credential-guard.js';
import { hashChosenPassword, hashPassword, NO_PASSWORD } from '../auth/password.js';
import { findUser, hasTotp, type UserRow, userRepository, WITH_TENANT } from '../auth/user.repository.js';
import { findTenant } from '../tenants/tenants.service.js';
import { AccountProof } from './account-proof.js';
import { requireOwnsNothing } from './department-users.js';
import type { NewUser, UserChange } from './user-input.js';

@Injectable()
export class UsersService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly proof: AccountProof,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<UserView>> {
    requirePermission(actor, 'user:read');
    const page = keyset(query, 'name', 'asc');
    const rows = await this.database.as(actor, (tx) =>
      tx.user.findMany({ ...page.args, include: WITH_TENANT }),
    );
    return page.of(rows, viewOf);
  }

  async show(actor: Actor, reference: string): Promise<UserView> {
    const ownName = actor.tokenId === null ? actor.name : actor.owner;
    if (actor.limited || (reference !== actor.userId && reference !== ownName))
      requirePermission(actor, 'user:read');
    return this.database.as(actor, async (tx) => viewOf(await findUser(tx, reference)));
  }

  async create(actor: Actor, input: NewUser): Promise<UserView> {
    requirePermission(actor, 'user:write');
    if (input.restricted) requireRestrictable(input);
    const made = input.password === undefined && !input.withoutPassword ? newPassword() : undefined;
    let passwordHash = NO_PASSWORD;
    if (input.password !== undefined) passwordHash = await hashChosenPassword(input.password, input.name);
    else if (made !== undefined) passwordHash = await hashPassword(made);
    const creating = this.database.as(actor, async (tx) => {
      const tenantId = await this.#tenantId(tx, actor, input.tenant, input.role);
      requireGrantable(actor, input.role, tenantId);
      const row = await userRepository.create(tx, {
        name: input.name,
        role: input.role,
        tenantId,
        passwordHash,
        displayName: input.displayName,
        email: input.email,
        expiresAt: input.expiresAt,
        linksByName: passwordHash === NO_PASSWORD && input.role === 'member',
        restricted: input.restricted,
      });
      await this.audit.append(tx, actor, 'user.create', `user/${row.name}`, tenantId, {
        role: input.role,
        restricted: input.restricted,
      });
      return { ...viewOf(row), ...(made === undefined ? {} : { password: made }) };
    });
    return creating.catch(alreadyExists(msg`the user name ${input.name} is taken`));
  }

  /** A new password, role, tenant or linked identity ends the user's sessions and tokens, and so does disabling. */
  async change(
    actor: Actor,
    reference: string,
    change: UserChange,
    generation: number | null,
  ): Promise<UserView> {
    const before = await this.database.as(actor, (tx) => findUser(tx, reference));
    await this.#authorizeChange(actor, before, change);
    const { password, displayName, email, disabled, expiresAt, oidcSubject, restricted, siteAccount } =
      change;
    const passwordHash = password === undefined ? undefined : await hashChosenPassword(password, before.name);
    return this.database.system(async (tx) => {
      const row = await userRepository.lock(tx, before.id);
      requireGeneration(`the user ${row.name}`, generation, row.generation);
      // The right to do this was judged by `before`.
      if (changesAccess(before, change) || row.tenantId !== before.tenantId)
        requireGeneration(`the user ${row.name}`, before.generation, row.generation);
      if (row.role === 'supra-admin' && (disabled || expiresAt)) await requireAnotherSupraAdmin(tx, row.id);
      if (oidcSubject) await requireUnlinked(tx, oidcSubject, row.id);
      const rights = changesRole(change) ? await this.#newRights(tx, actor, row, change) : {};
      if (restricted) requireRestrictable({ ...row, ...rights });
      if (change.linksByName) requireLinkableByName({ ...row, ...rights }, change);
      if (disabled === false && !endsLink(row, change)) requireEnabledInDirectory(row);
      const profile = { displayName, email, disabled, expiresAt, oidcSubject, restricted, siteAccount };
      const decided = restricted !== undefined && { needsRestriction: false };
      const isOwn = row.id === actor.userId;
      const credentials = passwordHash && { passwordHash, hasOwnPassword: isOwn };
      const after = await userRepository.revise(tx, row.id, {
        ...rights,
        ...credentials,
        ...profile,
        ...decided,
        ...identityColumns(row, change),
      });
      if (!isOwn && changesAccess(row, change)) await userRepository.unlinkFrom(tx, row.id);
      const revokedTokens = await endCredentials(tx, row, after, change, isOwn);
      await this.audit.append(tx, actor, 'user.change', `user/${row.name}`, after.tenantId, {
        role: after.role,
        password: passwordHash === undefined ? 'kept' : 'changed',
        revokedTokens,
        linksByName: change.linksByName,
        ...profile,
      });
      return viewOf(after);
    });
  }

  async #authorizeChange(actor: Actor, user: UserRow, change: UserChange): Promise<void> {
    const isOwn = user.id === actor.userId;
    const changesRights = changesRole(change) || change.restricted !== undefined;
    if (changesRights || change.oidcSubject !== undefined || !isOwn || actor.tokenId !== null)
      requirePermission(actor, 'user:write');
    // An identity that is in an administrators' group would bring that role along.
    if (change.oidcSubject || change.siteAccount !== undefined) requirePermission(actor, 'setting:write');
    if (changesAccess(user, change)) requireMayIssue(actor, user);
    if (!isOwn) return;
    if (change.disabled !== undefined || change.expiresAt !== undefined)
      throw new DrvsError('NotAllowed', 'you cannot disable your own account or change its expiry', {
        hint: 'Ask another administrator.',
      });
    if (changesAccess(user, change)) await this.proof.require(actor, user, change);
  }

  async #newRights(tx: Transaction, actor: Actor, row: UserRow, change: UserChange) {
    const role = change.role ?? roleOf(row.role);
    const tenantId = await this.#tenantId(
      tx,
      actor,
      change.tenant === undefined ? row.tenantId : change.tenant,
      role,
    );
    requireGrantable(actor, roleOf(row.role), row.tenantId);
    requireGrantable(actor, role, tenantId);
    if (row.role === 'supra-admin' && role !== 'supra-admin') await requireAnotherSupraAdmin(tx, row.id);
    if (tenantId !== row.tenantId) await requireOwnsNothing(tx, row);
    return { role, tenantId, roleFromProvider: false };
  }

  async remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    requirePermission(actor, 'user:write');
    const { id } = await this.database.as(actor, (tx) => findUser(tx, reference));
    await this.database.system(async (tx) => {
      const row = await userRepository.lock(tx, id);
      requireGeneration(`the user ${row.name}`, generation, row.generation);
      if (actor.role !== 'supra-admin') requireGrantable(actor, roleOf(row.role), row.tenantId);
      if (row.role === 'supra-admin') await requireAnotherSupraAdmin(tx, row.id);
      await requireOwnsNothing(tx, row);
      await credentialRepository.revokeTokensOf(tx, row.id);
      await userRepository.remove(tx, row.id);
      await this.audit.append(tx, actor, 'user.delete', `user/${row.name}`, row.tenantId, {});
    });
  }

  /** The tenant that is meant: as named, or the actor's own where the role needs one. */
  async #tenantId(
    tx: Transaction,
    actor: Actor,
    reference: string | null | undefined,
    role: UserView['role'],
  ): Promise<string | null> {
    if (reference === null || role === 'supra-admin')
      return reference ? (await findTenant(tx, reference)).id : null;
    if (reference === undefined) return actor.tenantId;
    const tenant = await findTenant(tx, reference);
    // Outside row-level security too, another tenant is one that does not exist.
    if (actor.tenantId !== null && tenant.id !== actor.tenantId) {
      throw new DrvsError('NotFound', msg`there is no department ${reference}`, { field: 'tenant' });
    }
    return tenant.id;
  }
}

const changesRole = ({ role, tenant }: UserChange): boolean => role !== undefined || tenant !== undefined;

/** Whether it changes who can sign in: whoever reads the address can have the password reset. */
const changesAccess = (user: UserRow, change: UserChange): boolean =>
  replacesCredential(user, change) || (change.linksByName === true && !user.linksByName);

const replacesCredential = (user: UserRow, { password, email, oidcSubject }: UserChange): boolean =>
  password !== undefined || oidcSubject !== undefined || (email !== undefined && email !== user.email);

const endsLink = (user: UserRow, { oidcSubject }: UserChange): boolean =>
  user.oidcSubject !== null && oidcSubject !== undefined && oidcSubject !== user.oidcSubject;

/** A user who gets a credential no longer waits for a link, and a site account from the directory ends with its link. */
function identityColumns(user: UserRow, change: UserChange): Partial<User> {
  const { password, oidcSubject, siteAccount = null, role = user.role } = change;
  const keepsWaiting = user.linksByName && password === undefined && !oidcSubject && role === 'member';
  const isRemapped =
    change.siteAccount !== undefined || (user.siteAccountFromDirectory && endsLink(user, change));
  return {
    linksByName: change.linksByName ?? keepsWaiting,
    ...((change.disabled !== undefined || endsLink(user, change)) && { disabledByDirectory: null }),
    ...(isRemapped && { siteAccount, siteAccountFromDirectory: false }),
  };
}

function requireEnabledInDirectory({ name, disabled, disabledByDirectory }: UserRow): void {
  if (!disabled || disabledByDirectory === null) return;
  throw new DrvsError('StateConflict', msg`${name} is disabled or missing in the campus directory`, {
    field: 'disabled',
    hint: msg`Enable the person there, and DRVS follows. Or unlink the user first: \`drvs user set ${name} --oidc-subject ''\`.`,
  });
}

function requireLinkableByName(user: UserRow, { oidcSubject = user.oidcSubject }: UserChange): void {
  if (user.role !== 'member')
    throw new DrvsError(
      'InvalidInput',
      msg`only members are linked by name, and ${user.name} has the role ${user.role}`,
      {
        field: 'linksByName',
        hint: msg`A supra-administrator can name the identity: \`drvs user set ${user.name} --oidc-subject SUBJECT\`.`,
      },
    );
  if (oidcSubject !== null)
    throw new DrvsError('StateConflict', msg`${user.name} is already linked to an identity`, {
      field: 'linksByName',
      hint: msg`Unlink it first: \`drvs user set ${user.name} --oidc-subject ''\`.`,
    });
}

/** @returns how many tokens were revoked */
async function endCredentials(
  tx: Transaction,
  before: UserRow,
  after: UserRow,
  change: UserChange,
  isOwn: boolean,
): Promise<number> {
  const userId = before.id;
  // Extending an expired account does not revive its credentials.
  const endsAll = changesRole(change) || !isActive(before) || !isActive(after);
  const mayChangeHands = change.password !== undefined || endsLink(before, change);
  if (endsAll || (mayChangeHands && !change.keepTokens)) {
    // Who knows the current password has not lost the account, unless they say so.
    const isRoutine = isOwn && change.recoveryCode === undefined && !endsAll && !endsLink(before, change);
    const revoked = await credentialRepository.revokeAllOf(tx, userId, {
      keepSshKeys: isRoutine && !change.removeSshKeys,
    });
    if (changesRole(change)) await credentialRepository.deleteTokensOf(tx, userId);
    return revoked;
  }
  if (mayChangeHands && change.removeSshKeys) await credentialRepository.removeSshKeys(tx, { userId });
  const isRemapped = before.siteAccount !== after.siteAccount;
  // A department's administrator or a teacher may hold a link from before the mapping.
  if (replacesCredential(before, change) || isRemapped) await credentialRepository.revokeLinksOf(tx, userId);
  if (mayChangeHands || (isRemapped && before.siteAccount !== null))
    await credentialRepository.endSessions(tx, { userId });
  return 0;
}

function requireRestrictable({ name, role }: { name: string; role: string }): void {
  if (role === 'member') return;
  throw new DrvsError('InvalidInput', msg`only members can be restricted, and ${name} has the role ${role}`, {
    field: 'restricted',
    hint: 'Give the user the role member first.',
  });
}

async function requireUnlinked(tx: Transaction, oidcSubject: string, id: string): Promise<void> {
  const other = await tx.user.findFirst({ where: { oidcSubject, id: { not: id } } });
  if (!other) return;
  throw new DrvsError('AlreadyExists', msg`this identity is linked to ${other.name}`, {
    field: 'oidcSubject',
    hint: msg`Unlink it first: \`drvs user set ${other.name} --oidc-subject ''\`.`,
  });
}

async function requireAnotherSupraAdmin(tx: Transaction, id: string): Promise<void> {
  // Locked in one order: two removals at once cannot each count on the other's administrator.
  const rows = await tx.$queryRaw<{ id: string; lasts: boolean }[]>`
    SELECT id, NOT disabled AND expires_at IS NULL AS lasts FROM app_user WHERE role = 'supra-admin' ORDER BY id FOR UPDATE`;
  if (rows.some((row) => row.id !== id && row.lasts)) return;
  throw new DrvsError('StateConflict', 'this is the last supra-administrator', {
    hint: 'Create another one first, enabled and without an expiry; otherwise nobody could administer the cluster.',
  });
}

function viewOf(row: UserRow): UserView {
  const { id, name, tenant, role, displayName, email, expiresAt, createdAt, generation } = row;
  return {
    id,
    name,
    tenant: tenant?.name ?? null,
    role: roleOf(role),
    displayName,
    email,
    state: accountState(row),
    expiresAt: expiresAt?.toISOString() ?? null,
    restricted: role === 'member' && row.restricted,
    needsRestriction: role === 'member' && row.needsRestriction,
    hasTotp: hasTotp(row),
    oidcSubject: row.oidcSubject,
    linksByName: row.linksByName,
    siteAccount: row.siteAccount,
    createdAt: createdAt.toISOString(),
    generation,
  };
}
