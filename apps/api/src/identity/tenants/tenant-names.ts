import { DrvsError, msg } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { byReference } from '../../platform/http/reference.js';

interface Named {
  tenantId: string | null;
}

/** Splits `tenant~name`. */
const splitTenant = (reference: string): { tenant?: string; name: string } => {
  const at = reference.indexOf('~');
  return { tenant: at < 0 ? undefined : reference.slice(0, at), name: reference.slice(at + 1) };
};

/**
 * Finds something that belongs to one department or to all, by id, name or `tenant~name`. A plain name means the one of
 * `preferred`, then the one for all, then the only one.
 * @param preferred a department's name or id
 * @throws DrvsError InvalidInput when several departments have that name
 */
export async function findInTenants<Row extends Named>(
  tx: Transaction,
  reference: string,
  preferred: string | null,
  findAll: (where: ReturnType<typeof byReference>) => Promise<Row[]>,
): Promise<Row | undefined> {
  const { tenant, name } = splitTenant(reference);
  const rows = await findAll(byReference(name));
  const tenants = await tx.tenant.findMany({
    where: { id: { in: rows.flatMap(({ tenantId }) => tenantId ?? []) } },
  });
  const wanted = tenants.find((each) => [each.id, each.name].includes(tenant ?? preferred ?? ''));
  const own = rows.find(({ tenantId }) => tenantId === wanted?.id);
  if (own || tenant !== undefined) return own;
  const shared = rows.find(({ tenantId }) => tenantId === null);
  if (shared || rows.length < 2) return shared ?? rows[0];
  throw new DrvsError('InvalidInput', msg`several departments use the name ${name}`, {
    hint: msg`Name it with its department, for instance ${tenants[0]!.name}~${name}.`,
  });
}
