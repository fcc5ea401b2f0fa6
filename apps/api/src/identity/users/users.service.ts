import { DrvsError, type Page, type UserView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { requireGrantable, requirePermission } from '../../platform/access/permissions.js';
import { newPassword } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { sqlState, UNIQUE_VIOLATION } from '../../platform/database/sql-state.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { byReference } from '../../platform/http/reference.js';
import { accountState, isActive } from '../auth/account-state.js';
import { roleOf } from '../auth/auth.service.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { hashPassword } from '../auth/password.js';
import { lockCredentials } from '../auth/token-lineage.js';
import { findTenant } from '../tenants/tenants.service.js';
import { AccountProof } from './account-proof.js';
import { type UserRow, userRepository, WITH_TENANT } from './user.repository.js';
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
    if (reference !== actor.userId && reference !== ownName) requirePermission(actor, 'user:read');
    return this.database.as(actor, async (tx) => viewOf(await findUser(tx, reference)));
  }

  async create(actor: Actor, input: NewUser): Promise<UserView> {
    requirePermission(actor, 'user:write');
    const made = input.password === undefined ? newPassword() : undefined;
    const passwordHash = await hashPassword(input.password ?? made ?? '');
    try {
      return await this.database.as(actor, async (tx) => {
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
        });
        await this.audit.append(tx, actor, 'user.create', `user/${row.name}`, tenantId, { role: input.role });
        return { ...viewOf(row), ...(made === undefined ? {} : { password: made }) };
      });
    } catch (error) {
      if (sqlState(error) !== UNIQUE_VIOLATION) throw error;
      throw new DrvsError('AlreadyExists', `the user name ${input.name} is taken`, {
        field: 'name',
        cause: error,
      });
    }
  }

  /** A new password, role or tenant ends the user's sessions and tokens, and so does disabling. */
  async change(
    actor: Actor,
    reference: string,
    change: UserChange,
    generation: number | null,
  ): Promise<UserView> {
    const before = await this.database.as(actor, (tx) => findUser(tx, reference));
    const isOwn = before.id === actor.userId;
    const changesRole = change.role !== undefined || change.tenant !== undefined;
    if (changesRole || !isOwn || actor.tokenId !== null) requirePermission(actor, 'user:write');
    const { displayName, email, disabled, expiresAt } = change;
    const changesTerms = disabled !== undefined || expiresAt !== undefined;
    if (isOwn && changesTerms)
      throw new DrvsError('NotAllowed', 'you cannot disable your own account or change its expiry', {
        hint: 'Ask another administrator.',
      });
    // Whoever sets the address can have the password reset.
    const changesAccess = change.password !== undefined || (email !== undefined && email !== before.email);
    if (isOwn && changesAccess) await this.proof.require(actor, before, change);
    const passwordHash = change.password === undefined ? undefined : await hashPassword(change.password);
    return this.database.system(async (tx) => {
      await lockCredentials(tx, before.id);
      await tx.$queryRaw`SELECT 1 FROM app_user WHERE id = ${before.id}::uuid FOR UPDATE`;
      const row = await findUser(tx, before.id);
      requireGeneration(`the user ${row.name}`, generation, row.generation);
      // The right to do this was judged by `before`.
      if (changesAccess || row.tenantId !== before.tenantId)
        requireGeneration(`the user ${row.name}`, before.generation, row.generation);
      if (row.role === 'supra-admin' && (disabled || expiresAt)) await requireAnotherSupraAdmin(tx, row.id);
      const role = change.role ?? roleOf(row.role);
      const tenantId = changesRole
        ? await this.#tenantId(tx, actor, change.tenant === undefined ? row.tenantId : change.tenant, role)
        : row.tenantId;
      if (changesRole) {
        requireGrantable(actor, roleOf(row.role), row.tenantId);
        requireGrantable(actor, role, tenantId);
        if (row.role === 'supra-admin' && role !== 'supra-admin') await requireAnotherSupraAdmin(tx, row.id);
      }
      const profile = { displayName, email, disabled, expiresAt };
      const after = await userRepository.revise(tx, row.id, { role, tenantId, passwordHash, ...profile });
      // Extending an expired account does not revive its credentials.
      const endsAll = changesRole || !isActive(row) || !isActive(after);
      const revokesTokens = endsAll || (passwordHash !== undefined && !change.keepTokens);
      const revokedTokens = revokesTokens ? await credentialRepository.revokeTokensOf(tx, row.id) : 0;
      if (changesRole) await credentialRepository.deleteTokensOf(tx, row.id);
      if (endsAll || passwordHash !== undefined)
        await credentialRepository.endSessions(tx, { userId: row.id });
      await this.audit.append(tx, actor, 'user.change', `user/${row.name}`, tenantId, {
        role,
        password: passwordHash === undefined ? 'kept' : 'changed',
        revokedTokens,
        ...profile,
      });
      return viewOf(after);
    });
  }

  async remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    requirePermission(actor, 'user:write');
    const { id } = await this.database.as(actor, (tx) => findUser(tx, reference));
    await this.database.system(async (tx) => {
      await lockCredentials(tx, id);
      await tx.$queryRaw`SELECT 1 FROM app_user WHERE id = ${id}::uuid FOR UPDATE`;
      const row = await findUser(tx, id);
      requireGeneration(`the user ${row.name}`, generation, row.generation);
      if (actor.role !== 'supra-admin') requireGrantable(actor, roleOf(row.role), row.tenantId);
      if (row.role === 'supra-admin') await requireAnotherSupraAdmin(tx, row.id);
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
      throw new DrvsError('NotFound', `there is no tenant ${reference}`, { field: 'tenant' });
    }
    return tenant.id;
  }
}

async function findUser(tx: Transaction, reference: string): Promise<UserRow> {
  const row = await tx.user.findFirst({ where: byReference(reference), include: WITH_TENANT });
  if (row) return row;
  throw new DrvsError('NotFound', `there is no user ${reference}`, { hint: 'See `drvs user list`.' });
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
    createdAt: createdAt.toISOString(),
    generation,
  };
}
