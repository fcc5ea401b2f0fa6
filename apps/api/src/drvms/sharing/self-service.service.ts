import {
  type ApplicationName,
  capabilitiesOf,
  DEFAULT_APPLICATIONS,
  type HomeView,
  type PersonalQuotaView,
  reviveMessage,
  type SelfServiceView,
  textFields,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Lease } from '../../gen/client.js';
import { ownedBy, personalQuotaOf, setPersonalQuota } from '../../identity/tenants/personal-quota.js';
import { findTenant } from '../../identity/tenants/tenants.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { accessTo, includeAdmitted, personOf } from '../../platform/grants/drvm-access.js';
import { mergeEdits } from '../../platform/graphql/merge-edits.js';
import { deletionTimeOf } from '../model/lease-warnings.js';

const MAX_HOME_DRVMS = 200;
const MAX_AMOUNT = 1_000_000_000;
const Limit = z.int().min(0).max(MAX_AMOUNT).nullable().default(null);

export const PersonalQuota = z.strictObject({
  drvms: z.int().min(1).max(1_000).describe('The number of DRVMs that one member may own'),
  cpu: z.number().min(0).max(10_000).nullable().default(null),
  memoryMiB: Limit,
  diskGiB: Limit,
});

/** A person's own DRVMs, and whether a department lets its members create them. */
@Injectable()
export class SelfServiceService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  show(actor: Actor, reference: string): Promise<SelfServiceView> {
    requirePermission(actor, 'tenant:read');
    return this.database.as(actor, async (tx) => {
      const { id, name } = await findTenant(tx, reference);
      return { tenant: name, personalQuota: await personalQuotaOf(tx, id) };
    });
  }

  /** A quota below what someone owns, or none, takes no DRVM away. */
  async set(
    actor: Actor,
    reference: string,
    given: PersonalQuotaView | null,
    base?: PersonalQuotaView,
  ): Promise<SelfServiceView> {
    requirePermission(actor, 'drvm:write');
    const { id, name } = await this.database.as(actor, (tx) => findTenant(tx, reference));
    return this.database.system(async (tx) => {
      await lockTenant(tx, id);
      const quota = base ? mergeEdits(await personalQuotaOf(tx, id), base, given) : given;
      await setPersonalQuota(tx, id, quota);
      await this.audit.append(tx, actor, 'tenant.self-service', `tenant/${name}`, id, { quota });
      return { tenant: name, personalQuota: await personalQuotaOf(tx, id) };
    });
  }

  async home(actor: Actor): Promise<HomeView> {
    requirePermission(actor, 'drvm:read');
    const home: HomeView = await this.database.as(actor, async (tx) => {
      const person = await personOf(tx);
      const tenantId = person !== null && actor.role === 'member' ? actor.tenantId : null;
      const personalQuota = tenantId === null ? null : await personalQuotaOf(tx, tenantId);
      const templates =
        personalQuota === null
          ? []
          : await tx.template.findMany({
              where: { tenantId },
              select: { name: true },
              orderBy: { name: 'asc' },
            });
      return {
        ...(await homeDrvms(tx, actor, person)),
        personalQuota,
        teaches: (
          await tx.$queryRaw<
            { name: string }[]
          >`SELECT name FROM course WHERE id IN (SELECT course_id FROM course_staff) ORDER BY name`
        ).map(({ name }) => name),
        owned: person === null ? { drvms: 0, cpu: 0, memoryMiB: 0, diskGiB: 0 } : await ownedBy(tx, person),
        templates: templates.map(({ name }) => name),
      };
    });
    await addCourses(this.database.unrestricted, home.drvms);
    await addDiskUse(this.database.unrestricted, home.drvms);
    return home;
  }
}

async function homeDrvms(
  tx: Transaction,
  actor: Actor,
  person: string | null,
): Promise<Pick<HomeView, 'drvms' | 'total'>> {
  await includeAdmitted(tx);
  const first = await tx.$queryRaw<{ id: string; total: number }[]>`
    SELECT id::text, count(*) OVER ()::int AS total FROM drvm
    WHERE NOT is_private OR id IN (SELECT id FROM app_grants())
      AND (owner_id = ${person}::uuid OR NOT EXISTS (SELECT FROM course_seat s JOIN course_staff USING (course_id) WHERE s.drvm_id = drvm.id))
    ORDER BY (owner_id = ${person}::uuid) IS TRUE DESC, is_private DESC, name, id LIMIT ${MAX_HOME_DRVMS}`;
  const ids = first.map(({ id }) => id);
  const rows = await tx.drvm.findMany({
    where: { id: { in: ids } },
    include: {
      tenant: { select: { name: true } },
      owner: { select: { name: true } },
      lease: true,
      slices: { where: { leaving: false }, select: { memoryMiB: true, diskGiB: true } },
    },
  });
  const access = await accessTo(tx, actor, ids);
  const drvms = rows
    .sort((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id))
    .map(({ id, name, tenant, dvos, state, owner, onDemand, lease, request, slices, ...row }) => ({
      id,
      name,
      tenant: tenant.name,
      dvos,
      state,
      suspended: state === 'stopped' && row.suspendedAt !== null,
      owner: owner?.name ?? null,
      onDemand,
      ...textFields('detail', reviveMessage(row.detail, row.detailText)),
      access: access(id),
      memoryMiB: slices.reduce((sum, { memoryMiB }) => sum + memoryMiB, 0),
      diskGiB: slices.reduce((sum, { diskGiB }) => sum + diskGiB, 0),
      usedDiskMiB: null,
      expiresAt: lease?.endsAt.toISOString() ?? null,
      deletesAt: lease && !lease.isHeld ? deletionOf(lease) : null,
      applications: capabilitiesOf(dvos).logins
        ? ((request as { applications?: ApplicationName[] }).applications ?? [...DEFAULT_APPLICATIONS])
        : [],
      idle:
        lease?.idleAction && lease.idleAfterSeconds
          ? { action: lease.idleAction, afterSeconds: lease.idleAfterSeconds }
          : null,
      course: null,
      assignments: [],
    }));
  return { drvms, total: first[0]?.total ?? 0 };
}

const deletionOf = (lease: Lease): string =>
  deletionTimeOf(lease.endedAt ?? lease.endsAt, lease).toISOString();

/** Students do not see courses, so this is read without row-level security. */
async function addCourses(tx: Transaction, drvms: HomeView['drvms']): Promise<void> {
  const rows = await tx.$queryRaw<
    { id: string; course: string; name: string; path: string; dueAt: Date | null }[]
  >`
    SELECT s.drvm_id::text AS id, c.name AS course, a.name, a.path, coalesce(u.kept_due_at, greatest(a.due_at, u.extended_to)) AS "dueAt"
    FROM course_seat s JOIN course c ON c.id = s.course_id LEFT JOIN assignment a ON a.course_id = c.id
      LEFT JOIN submission u ON u.assignment_id = a.id AND u.seat_id = s.id
    WHERE s.drvm_id = ANY(${drvms.map(({ id }) => id)}::uuid[]) ORDER BY "dueAt"`;
  for (const { id, course, name, path, dueAt } of rows) {
    const drvm = drvms.find((each) => each.id === id)!;
    drvm.course = course;
    // No copy is taken of a DRVM that is deleted by then.
    if (dueAt !== null && dueAt > new Date() && (drvm.deletesAt === null || dueAt < new Date(drvm.deletesAt)))
      drvm.assignments.push({ name, path, dueAt: dueAt.toISOString() });
  }
}

async function addDiskUse(tx: Transaction, drvms: HomeView['drvms']): Promise<void> {
  const rows = await tx.drvmDiskUse.findMany({ where: { drvmId: { in: drvms.map(({ id }) => id) } } });
  const used = new Map(rows.map(({ drvmId, usedMiB }) => [drvmId, usedMiB]));
  for (const drvm of drvms) drvm.usedDiskMiB = used.get(drvm.id) ?? null;
}
