import { DrvsError, type GroupView, msg, type Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Prisma } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { alreadyExists } from '../../platform/database/sql-state.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { keyset, PageQuery } from '../../platform/http/paging.js';
import { byTenantReference } from '../../platform/http/reference.js';
import { findTenant, Name } from '../tenants/tenants.service.js';
import { findUsersOf, type Named } from '../users/department-users.js';

const MAX_USERS_PER_REQUEST = 2_000;
const Users = z.array(z.string().max(254)).max(MAX_USERS_PER_REQUEST).default([]).describe('Names or ids');

export const GroupQuery = PageQuery.extend({ tenant: z.string().max(100).optional() });
export const NewGroup = z.strictObject({
  name: Name,
  tenant: z.string().max(100).optional().describe("Default: the caller's tenant"),
  members: Users,
});
export type NewGroup = z.infer<typeof NewGroup>;
export const GroupChange = z.strictObject({ add: Users, remove: Users });
export type GroupChange = z.infer<typeof GroupChange>;

const WITH_MEMBERS = {
  tenant: { select: { id: true, name: true } },
  members: { select: { user: { select: { name: true } } } },
} as const;
type GroupRow = Prisma.UserGroupGetPayload<{ include: typeof WITH_MEMBERS }>;

/** Groups of people within a department. Members read them in order to share with them, but do not see the students in them. */
@Injectable()
export class GroupsService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  list(actor: Actor, query: z.infer<typeof GroupQuery>): Promise<Page<GroupView>> {
    requirePermission(actor, 'group:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    return this.database.as(actor, async (tx) => {
      const tenantId = query.tenant === undefined ? undefined : (await findTenant(tx, query.tenant)).id;
      const where = { tenantId, ...page.where };
      return page.of(await tx.userGroup.findMany({ ...page.args, where, include: WITH_MEMBERS }), viewOf);
    });
  }

  async show(actor: Actor, reference: string): Promise<GroupView> {
    requirePermission(actor, 'group:read');
    return viewOf(await this.database.as(actor, (tx) => findGroup(tx, reference)));
  }

  async create(actor: Actor, { name, tenant: asked, members }: NewGroup): Promise<GroupView> {
    requirePermission(actor, 'group:write');
    const reference = asked ?? actor.tenantId;
    if (reference === null) {
      throw new DrvsError('InvalidInput', 'a group belongs to a department', {
        field: 'tenant',
        hint: 'Name the department; see `drvs tenant list`.',
      });
    }
    const tenant = await this.database.as(actor, (tx) => findTenant(tx, reference));
    const hint = msg`Choose another name, or add people to it: \`drvs group add ${name} USER\`.`;
    return this.database.system(async (tx) => {
      const id = await createGroup(tx, tenant.id, name).catch(
        alreadyExists(msg`${tenant.name} has a group named ${name}`, hint),
      );
      await addMembers(tx, id, await userIds(tx, tenant, members, 'members'));
      await this.audit.append(tx, actor, 'group.create', `group/${name}`, tenant.id, { members });
      return viewOf(await findGroup(tx, id));
    });
  }

  /** Adding a member again, or removing someone who is none, changes nothing. */
  change(
    actor: Actor,
    reference: string,
    { add, remove }: GroupChange,
    generation: number | null,
  ): Promise<GroupView> {
    return this.#locked(actor, reference, generation, async (tx, { id, name, tenant }) => {
      await joinGroup(tx, id, await userIds(tx, tenant, add, 'add'));
      const removed = await userIds(tx, tenant, remove, 'remove');
      await tx.groupMember.deleteMany({ where: { groupId: id, userId: { in: removed } } });
      await this.audit.append(tx, actor, 'group.change', `group/${name}`, tenant.id, { add, remove });
      return viewOf(await findGroup(tx, id));
    });
  }

  /** Its shares are withdrawn. Its people and their DRVMs stay. */
  remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    return this.#locked(actor, reference, generation, async (tx, { id, name, tenant }) => {
      await tx.userGroup.delete({ where: { id } });
      await this.audit.append(tx, actor, 'group.delete', `group/${name}`, tenant.id, {});
    });
  }

  async #locked<T>(
    actor: Actor,
    reference: string,
    generation: number | null,
    work: (tx: Transaction, group: GroupRow) => Promise<T>,
  ): Promise<T> {
    requirePermission(actor, 'group:write');
    const { id } = await this.database.as(actor, (tx) => findGroup(tx, reference));
    return this.database.system(async (tx) => {
      await tx.$queryRaw`SELECT 1 FROM user_group WHERE id = ${id}::uuid FOR UPDATE`;
      const group = await findGroup(tx, id);
      requireGeneration(`the group ${group.name}`, generation, group.generation);
      return work(tx, group);
    });
  }
}

/** By id, name or `tenant~name`. @throws DrvsError NotFound; InvalidInput when the name is ambiguous */
export async function findGroup(tx: Transaction, reference: string): Promise<GroupRow> {
  const [row, other] = await tx.userGroup.findMany({
    where: byTenantReference(reference),
    include: WITH_MEMBERS,
    take: 2,
  });
  if (!row)
    throw new DrvsError('NotFound', msg`there is no group ${reference}`, { hint: 'See `drvs group list`.' });
  if (!other) return row;
  throw new DrvsError('InvalidInput', msg`several departments have a group named ${reference}`, {
    field: 'group',
    hint: msg`Name it with its department, for instance ${row.tenant.name}~${row.name}.`,
  });
}

async function userIds(
  tx: Transaction,
  tenant: Named,
  references: string[],
  field: string,
): Promise<string[]> {
  const users = await findUsersOf(tx, tenant, references, field);
  return references.map((reference) => users.get(reference)!.id);
}

export async function createGroup(tx: Transaction, tenantId: string, name: string): Promise<string> {
  return (await tx.userGroup.create({ data: { name, tenantId }, select: { id: true } })).id;
}

/** Raises the group's generation. */
export async function joinGroup(tx: Transaction, id: string, ids: readonly string[]): Promise<void> {
  await addMembers(tx, id, ids);
  await tx.userGroup.update({ where: { id }, data: { generation: { increment: 1 } }, select: { id: true } });
}

async function addMembers(tx: Transaction, groupId: string, ids: readonly string[]): Promise<void> {
  await tx.$executeRaw`
    INSERT INTO group_member (group_id, user_id) SELECT ${groupId}::uuid, unnest(${ids}::uuid[]) ON CONFLICT DO NOTHING`;
}

function viewOf({ id, name, tenant, members, createdAt, generation }: GroupRow): GroupView {
  return {
    id,
    name,
    tenant: tenant.name,
    members: members.map(({ user }) => user.name).sort(),
    createdAt: createdAt.toISOString(),
    generation,
  };
}

export async function leaveGroup(tx: Transaction, groupId: string, ids: readonly string[]): Promise<void> {
  await tx.groupMember.deleteMany({ where: { groupId, userId: { in: [...ids] } } });
  await tx.userGroup.update({ where: { id: groupId }, data: { generation: { increment: 1 } } });
}
