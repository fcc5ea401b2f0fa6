import { DrvsError, msg } from '@drvs/contracts';
import type { Drvm, Node, Slice, Tenant } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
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
  const [row, other] = await tx.drvm.findMany({
    where: byTenantReference(reference),
    include: WITH_SLICES,
    take: 2,
  });
  if (!row) throw await notFound(tx, reference);
  if (other) {
    throw new DrvsError('InvalidInput', msg`several tenants have a DRVM named ${reference}`, {
      field: 'drvm',
      hint: msg`Name it with its tenant, for instance ${row.tenant.name}~${row.name}.`,
    });
  }
  return row;
}

async function notFound(tx: Transaction, reference: string): Promise<DrvsError> {
  const [closed] = await tx.$queryRaw<
    { name: string | null }[]
  >`SELECT closed_drvm_name(${reference}) AS name`;
  if (!closed?.name)
    return new DrvsError('NotFound', msg`there is no DRVM ${reference}`, { hint: 'See `drvs drvm list`.' });
  return new DrvsError('NotAllowed', msg`${closed.name} is closed after a restore of the database`, {
    hint: 'Its files are kept. A supra-administrator opens it: `drvs quarantine list`, `drvs recovery status`.',
  });
}

/** Also one that should run and has failed: a start would not help, and the call reports why. */
export const isUp = ({ state, wantedState }: DrvmRow): boolean =>
  wantedState === 'running' && state !== 'stopped' && state !== 'creating';
