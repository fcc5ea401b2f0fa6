import { DrvsError, msg } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { isId } from '../../platform/http/reference.js';

const MAX_NAMED = 10;

export interface Named {
  id: string;
  name: string;
}

/**
 * @param references names or ids
 * @returns the users by reference
 * @throws DrvsError NotFound for a user who is not in the department
 */
export async function findUsersOf(
  tx: Pick<Transaction, 'user'>,
  tenant: Named,
  references: readonly string[],
  field: string,
): Promise<Map<string, Named>> {
  if (references.length === 0) return new Map();
  const rows = await tx.user.findMany({
    where: {
      tenantId: tenant.id,
      OR: [{ name: { in: [...references] } }, { id: { in: references.filter(isId) } }],
    },
    select: { id: true, name: true },
  });
  // An id wins over a user name that looks like it.
  const users = new Map(rows.map((user) => [user.name, user]));
  for (const user of rows) users.set(user.id, user);
  const missing = references.filter((reference) => !users.has(reference));
  if (missing.length === 0) return users;
  throw new DrvsError('NotFound', msg`${tenant.name} has no user ${missing.slice(0, MAX_NAMED).join(', ')}`, {
    field,
    hint: 'Check the spelling. An administrator lists the users with `drvs user list`.',
  });
}

/** @throws DrvsError StateConflict, so that nobody's files are left without an owner by accident */
export async function requireOwnsNothing(tx: Transaction, { id, name }: Named): Promise<void> {
  const rows = await tx.drvm.findMany({
    where: { ownerId: id },
    select: { name: true },
    orderBy: { name: 'asc' },
  });
  if (rows.length === 0) return;
  const drvms = rows.slice(0, MAX_NAMED).map((drvm) => drvm.name);
  const more = rows.length > MAX_NAMED ? msg` and ${rows.length - MAX_NAMED} more` : '';
  throw new DrvsError('StateConflict', msg`${name} owns ${drvms.join(', ')}${more}`, {
    hint: msg`Give each DRVM to someone else (\`drvs drvm owner ${drvms[0]} USER\`) or delete it, then try again.`,
    details: { reason: 'owns-drvms', drvms },
  });
}
