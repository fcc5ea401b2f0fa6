import type { DrvmAccess } from '@drvs/contracts';
import { DrvsError, msg } from '@drvs/contracts';
import type { Drvm, Node, Prisma, Slice, Tenant } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { includeAdmitted, requireAccess } from '../../platform/grants/drvm-access.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { byTenantReference } from '../../platform/http/reference.js';

export const WITH_SLICES = {
  tenant: true,
  owner: { select: { name: true } },
  slices: {
    // Not the whole node: its inventory is large, and here only names are needed.
    include: { node: { select: { id: true, name: true, lastSeenAt: true, wantedState: true } } },
    orderBy: { index: 'asc' as const },
  },
} as const;

export type DrvmRow = Drvm & {
  tenant: Tenant;
  owner: { name: string } | null;
  slices: (Slice & { node: Pick<Node, 'id' | 'name' | 'lastSeenAt' | 'wantedState'> })[];
};

/** The part of an operation that names its DRVM. */
export const onDrvm = ({ id, name, tenantId }: Pick<Drvm, 'id' | 'name' | 'tenantId'>) => ({
  subject: `drvm/${name}`,
  tenantId,
  drvmId: id,
});

/**
 * A DRVM by id, by name, or by `tenant~name` where several tenants have one of that name.
 * @throws DrvsError NotFound, also for what the transaction's actor may not see; InvalidInput when the name is ambiguous.
 */
export async function findDrvm(tx: Transaction, reference: string): Promise<DrvmRow> {
  const row = await lookUp(tx, reference);
  if (row) return row;
  throw (await closedError(tx, reference)) ?? (await foreignError(tx, reference)) ?? notFound(reference);
}

/**
 * As `findDrvm`, and also a DRVM to which the actor's department is admitted. A name means the department's own DRVM first, so
 * an admission changes no command that has worked. The caller must check the access with `requireAccess`.
 */
export async function findReachableDrvm(tx: Transaction, reference: string): Promise<DrvmRow> {
  const own = await lookUp(tx, reference);
  if (own) return own;
  const closed = await closedError(tx, reference);
  if (closed) throw closed;
  await includeAdmitted(tx);
  const admitted = await lookUp(tx, reference);
  if (admitted) return admitted;
  throw notFound(reference);
}

async function lookUp(tx: Transaction, reference: string): Promise<DrvmRow | undefined> {
  const [row, other] = await tx.drvm.findMany({
    where: byTenantReference(reference),
    include: WITH_SLICES,
    take: 2,
  });
  if (row && other) {
    throw new DrvsError('InvalidInput', msg`several departments have a DRVM named ${reference}`, {
      field: 'drvm',
      hint: msg`Name it with its department, for instance ${row.tenant.name}~${row.name}.`,
    });
  }
  return row;
}

const notFound = (reference: string): DrvsError =>
  new DrvsError('NotFound', msg`there is no DRVM ${reference}`, { hint: 'See `drvs drvm list`.' });

async function foreignError(tx: Transaction, reference: string): Promise<DrvsError | undefined> {
  const [drvm] = await tx.$queryRaw<
    { name: string; tenant: string }[]
  >`SELECT name, tenant FROM admitted_drvm_named(${reference})`;
  return drvm && onlyForOwningDepartment(drvm.name, drvm.tenant);
}

export const onlyForOwningDepartment = (name: string, tenant: string): DrvsError =>
  new DrvsError('NotAllowed', msg`${name} belongs to ${tenant}, and your department may only work in it`, {
    hint: 'Ask an administrator of the department that owns the DRVM.',
  });

async function closedError(tx: Transaction, reference: string): Promise<DrvsError | undefined> {
  const [closed] = await tx.$queryRaw<
    { name: string | null }[]
  >`SELECT closed_drvm_name(${reference}) AS name`;
  if (!closed?.name) return undefined;
  return new DrvsError('NotAllowed', msg`${closed.name} is closed after a restore of the database`, {
    hint: 'Its files are kept. A supra-administrator opens it: `drvs quarantine list`, `drvs recovery status`.',
  });
}

/** Also one that should run and has failed: a start would not help, and the call reports why. */
export const isUp = ({ state, wantedState }: DrvmRow): boolean =>
  wantedState === 'running' && state !== 'stopped' && state !== 'creating';

/** The unfinished operations of which a DRVM has only one at a time. */
export const CHANGING_DRVM = {
  state: { in: ['queued', 'running'] },
  kind: { startsWith: 'drvm.' },
} satisfies Prisma.OperationWhereInput;

/** Serializes the changes of a DRVM. `NO KEY UPDATE` lets rows that refer to it be inserted meanwhile. */
export async function lockDrvm(
  tx: Transaction,
  id: string,
  mode: 'UPDATE' | 'NO KEY UPDATE' = 'UPDATE',
): Promise<void> {
  await tx.$queryRawUnsafe(`SELECT 1 FROM drvm WHERE id = $1::uuid FOR ${mode}`, id);
}

/** Locks a DRVM and reads it. @param generation the one that the caller has read, if it sent one */
export async function findLockedDrvm(
  tx: Transaction,
  id: string,
  generation: number | null = null,
): Promise<DrvmRow> {
  await lockDrvm(tx, id);
  const drvm = await findDrvm(tx, id);
  requireGeneration(`the DRVM ${drvm.name}`, generation, drvm.generation);
  return drvm;
}

/** The DRVM, if the actor has this access to it. */
export function findAccessibleDrvm(
  database: Database,
  actor: Actor,
  reference: string,
  needed: DrvmAccess,
): Promise<DrvmRow> {
  return database.as(actor, async (tx) => {
    const drvm = await findDrvm(tx, reference);
    await requireAccess(tx, actor, drvm, needed);
    return drvm;
  });
}
