import {
  DrvsError,
  msg,
  type NewTokenView,
  type Page,
  ROLES,
  type Role,
  SHARE_ACCESS,
  type TokenView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { ApiToken, Prisma, Tenant } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo, requireGrantable, requirePermission } from '../../platform/access/permissions.js';
import { newApiToken } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { includeAdmitted, requireAccess } from '../../platform/grants/drvm-access.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { byTenantReference } from '../../platform/http/reference.js';
import { roleOf } from '../auth/actors.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { earliest, lineageOf, lockCredentials, lockIssuer, revokeLineage } from '../auth/token-lineage.js';
import { findTenant } from '../tenants/tenants.service.js';
import { RevokedHostTokens } from './revoked-host-tokens.js';

const MAX_TOKEN_DAYS = 3650;
const MAX_TOKENS_PER_MAKER = 200;
const DAY_MS = 86_400_000;

export const NewToken = z.strictObject({
  name: z.string().min(1).max(100),
  /** By name or id; without it the actor's own. */
  tenant: z.string().max(100).nullable().optional(),
  role: z.enum(ROLES).optional().describe('Required, except for a token that is limited to a DRVM'),
  drvm: z.string().max(200).optional().describe('The only DRVM that the token reaches'),
  access: z.enum(SHARE_ACCESS).optional().describe('With `drvm`: its highest access there; by default `use`'),
  /** Without it the token does not expire. It never outlives the token that creates it. */
  expiresInDays: z.number().positive().max(MAX_TOKEN_DAYS).nullable().optional(),
});
type NewToken = z.infer<typeof NewToken>;

/** API tokens. Only the response to its creation ever holds one. */
@Injectable()
export class TokensService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly revokedHostTokens: RevokedHostTokens,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<TokenView>> {
    const page = keyset(query, 'id', 'asc');
    const rows = await this.database.as(actor, async (tx) => {
      await includeAdmitted(tx);
      return tx.apiToken.findMany({
        ...page.args,
        where: { revokedAt: null, AND: await visibleTo(tx, actor), ...page.where },
        include: { tenant: true, drvm: { select: { name: true } } },
      });
    });
    return page.of(rows, viewOf);
  }

  /** Administrators make tokens for their tenant; everybody may make one with the own role for the own use. */
  async create(actor: Actor, asked: NewToken): Promise<NewTokenView> {
    const input = withRights(actor, asked);
    const { id, token, hash } = newApiToken(input.drvm !== undefined);
    const wanted = input.expiresInDays ? new Date(Date.now() + input.expiresInDays * DAY_MS) : null;
    return this.database.as(actor, async (tx) => {
      const tenantId = await tenantOf(tx, actor, input);
      if (!mayDo(actor, 'token:write') && (input.role !== actor.role || tenantId !== actor.tenantId)) {
        requirePermission(actor, 'token:write');
      }
      if (mayDo(actor, 'token:write')) requireGrantable(actor, input.role, tenantId);
      else if (actor.role === 'auditor') requirePermission(actor, 'token:write');
      const limit = await limitOf(tx, actor, input);
      const expiresAt = earliest(wanted, await lockIssuer(tx, actor));
      // Per role and department: a token that was handed out cannot use up its owner's allowance.
      const made = await tx.apiToken.count({
        where: { createdById: actor.userId, role: input.role, tenantId, revokedAt: null },
      });
      if (actor.userId !== null && made >= MAX_TOKENS_PER_MAKER) {
        throw new DrvsError('StateConflict', msg`${actor.name} has ${made} tokens already`, {
          hint: 'Revoke those that are not used: `drvs token list`, `drvs token revoke ID`.',
        });
      }
      await credentialRepository.createToken(tx, {
        id,
        hash,
        name: input.name,
        role: input.role,
        tenantId,
        expiresAt,
        createdById: actor.userId,
        parentId: actor.tokenId,
        ...limit,
      });
      await this.audit.append(tx, actor, 'token.create', `token/${id}`, tenantId, {
        name: input.name,
        role: input.role,
        ...limit,
        expiresAt: expiresAt?.toISOString() ?? null,
      });
      return { token, id, expiresAt: expiresAt?.toISOString() ?? null };
    });
  }

  async revoke(actor: Actor, id: string): Promise<void> {
    const revoked = await this.database.as(actor, async (tx) => {
      const row = await tx.apiToken.findFirst({
        where: { id, revokedAt: null, AND: await visibleTo(tx, actor) },
      });
      if (!row)
        throw new DrvsError('NotFound', msg`there is no token ${id}`, { hint: 'See `drvs token list`.' });
      if (actor.role === 'auditor') requirePermission(actor, 'token:write');
      await lockCredentials(tx, row.createdById);
      const descendants = await revokeLineage(tx, id);
      await this.audit.append(tx, actor, 'token.revoke', `token/${id}`, row.tenantId, {
        name: row.name,
        descendants,
      });
      return row;
    });
    await this.revokedHostTokens.record(revoked);
  }
}

/** Without the right to administer tokens, a user sees their own, and a token sees itself and its descendants. */
async function visibleTo(tx: Transaction, actor: Actor): Promise<Prisma.ApiTokenWhereInput> {
  if (mayDo(actor, 'token:read')) return {};
  if (actor.tokenId === null) return { createdById: actor.userId };
  return { id: { in: await lineageOf(tx, actor.tokenId) } };
}

/** A limited token has its creator's role and department, which the limit narrows. @throws DrvsError */
function withRights(actor: Actor, input: NewToken): NewToken & { role: Role } {
  const { drvm, access, role, tenant } = input;
  if (actor.limited)
    throw new DrvsError('NotAllowed', 'a token that is limited to a DRVM cannot create tokens');
  if (drvm !== undefined) {
    if (role === undefined && !tenant) return { ...input, role: actor.role, tenant: undefined };
    throw new DrvsError('InvalidInput', 'a token that is limited to a DRVM takes no role or department', {
      field: 'role',
      hint: 'Choose its level of access instead.',
    });
  }
  if (role !== undefined && access === undefined) return { ...input, role };
  throw new DrvsError('InvalidInput', 'a token needs either a role, or a DRVM and a level of access', {
    field: access === undefined ? 'role' : 'drvm',
  });
}

/** @throws DrvsError NotFound; NotAllowed if the actor lacks that access */
async function limitOf(
  tx: Transaction,
  actor: Actor,
  { drvm: reference, access = 'use' }: NewToken,
): Promise<{ drvmId: string; access: string } | undefined> {
  if (reference === undefined) return undefined;
  const query = { where: byTenantReference(reference), take: 2 };
  // The department's own DRVM goes before an admitted one of the same name.
  if ((await tx.drvm.count(query)) === 0) await includeAdmitted(tx);
  const [drvm, namesake] = await tx.drvm.findMany(query);
  const field = 'drvm';
  if (!drvm) throw new DrvsError('NotFound', msg`there is no DRVM ${reference}`, { field });
  if (namesake)
    throw new DrvsError('InvalidInput', msg`several departments have a DRVM named ${reference}`, {
      field,
      hint: 'Name it as DEPARTMENT~NAME.',
    });
  await requireAccess(tx, actor, drvm, access);
  return { drvmId: drvm.id, access };
}

async function tenantOf(tx: Transaction, actor: Actor, input: NewToken): Promise<string | null> {
  if (input.tenant) return (await findTenant(tx, input.tenant)).id;
  return input.tenant === null || input.role === 'supra-admin' ? null : actor.tenantId;
}

function viewOf(row: ApiToken & { tenant: Tenant | null; drvm: { name: string } | null }): TokenView {
  return {
    id: row.id,
    parentId: row.parentId,
    name: row.name,
    tenant: row.tenant?.name ?? null,
    role: roleOf(row.role),
    drvm: row.drvm?.name ?? row.drvmId,
    access: SHARE_ACCESS.find((level) => level === row.access) ?? null,
    createdAt: row.createdAt.toISOString(),
    expiresAt: row.expiresAt?.toISOString() ?? null,
    lastUsedAt: row.lastUsedAt?.toISOString() ?? null,
  };
}
