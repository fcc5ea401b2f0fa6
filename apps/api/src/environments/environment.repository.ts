import { DrvsError, type EnvironmentView, msg } from '@drvs/contracts';
import { sliceRepository } from '../cluster/slices/slice.repository.js';
import { drvmRepository } from '../drvms/repositories/drvm.repository.js';
import { noteDeparture } from '../drvms/repositories/environment-departures.js';
import type { Environment, Prisma } from '../gen/client.js';
import { findInTenants } from '../identity/tenants/tenant-names.js';
import type { Transaction } from '../platform/database/database.js';
import { newId } from '../platform/database/new-id.js';

type NewVersion = Omit<Prisma.EnvironmentVersionCreateManyInput, 'environmentId' | 'number'> & {
  sizeBytes: number;
};

/** The writes to the tables of environments. The caller owns the transaction, and holds the tenant's lock. */
export const environmentRepository = {
  /** Creates the environment with its first version. New tasks of its DRVMs get this one. */
  async addVersion(
    tx: Transaction,
    { tenantId, name, courseId }: Pick<Environment, 'tenantId' | 'name' | 'courseId'>,
    version: NewVersion,
  ): Promise<void> {
    const { sizeBytes } = version;
    const { id: environmentId } = await tx.environment.upsert({
      where: { tenantId_name: { tenantId, name } },
      create: { id: newId(), tenantId, name, courseId, sizeBytes },
      update: { sizeBytes: { increment: sizeBytes } },
    });
    const number = (await tx.environmentVersion.count({ where: { environmentId } })) + 1;
    await tx.environmentVersion.create({ data: { ...version, environmentId, number } });
    await sliceRepository.renewSpecsOfLinuxDrvms(tx, tenantId);
  },

  /** Their running and suspended tasks keep the former environment, so that is noted. */
  async assign(tx: Transaction, drvmIds: readonly string[], name: string | null): Promise<void> {
    await noteDeparture(tx, drvmIds, name);
    await drvmRepository.setEnvironment(tx, drvmIds, name);
    for (const id of drvmIds) await sliceRepository.renewSpecsOfDrvm(tx, id);
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    const { tenantId } = await tx.environment.delete({ where: { id } });
    await sliceRepository.renewSpecsOfLinuxDrvms(tx, tenantId);
  },
};

/** By id, name or `tenant~name`. @throws DrvsError NotFound, also for what the actor may not see */
export async function findEnvironment(tx: Transaction, reference: string): Promise<Environment> {
  const row = await findInTenants(tx, reference, null, (where) => tx.environment.findMany({ where }));
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no environment ${reference}`, {
    hint: 'See `drvs environment list`.',
  });
}

/** What keeps it from being deleted: DRVMs that have it or may still have tasks with it, courses and templates. */
export async function usersOf(tx: Transaction, { id, tenantId, name }: Environment): Promise<string[]> {
  const rows = await tx.$queryRaw<{ name: string }[]>`
    SELECT name FROM course WHERE tenant_id = ${tenantId}::uuid AND request ->> 'environment' = ${name}
    UNION ALL SELECT name FROM template WHERE tenant_id = ${tenantId}::uuid AND body ->> 'environment' = ${name}
    UNION ALL SELECT name FROM drvm d WHERE tenant_id = ${tenantId}::uuid AND (environment = ${name}
      OR EXISTS (SELECT FROM environment_departure p WHERE p.drvm_id = d.id AND p.environment_id = ${id}::uuid AND p.stops = d.stops))`;
  return rows.map((row) => row.name);
}

/** @param tx unrestricted; the caller has found these ids as the actor */
export async function environmentViews(tx: Transaction, ids: readonly string[]): Promise<EnvironmentView[]> {
  const rows = await tx.$queryRaw<(Omit<EnvironmentView, 'builtAt'> & { builtAt: Date })[]>`
    SELECT e.id::text, e.name, t.name AS tenant, c.name AS course, v.number AS version, v.requested, v.packages, v.kernels,
      e.size_bytes::float8 AS "sizeBytes", v.created_by AS "builtBy", v.created_at AS "builtAt",
      (SELECT count(*) FROM drvm d WHERE d.tenant_id = e.tenant_id AND d.environment = e.name)::int AS drvms
    FROM environment e JOIN tenant t ON t.id = e.tenant_id LEFT JOIN course c ON c.id = e.course_id,
      LATERAL (SELECT * FROM environment_version WHERE environment_id = e.id ORDER BY number DESC LIMIT 1) v
    WHERE e.id = ANY(${ids}::uuid[]) ORDER BY e.id`;
  return rows.map((row) => ({ ...row, builtAt: row.builtAt.toISOString() }));
}
