import { capabilitiesOf, DrvsError, DvosKind, msg } from '@drvs/contracts';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import type { Transaction } from '../../platform/database/database.js';

const RESTRICTED_KINDS = DvosKind.options.filter((kind) => capabilitiesOf(kind).nativePrograms);

export const AllowedDvos = z
  .array(z.enum(RESTRICTED_KINDS))
  .max(RESTRICTED_KINDS.length)
  .describe("The kinds of DVOS with native programs that the tenant's own users may create");

/**
 * Native programs share the host's kernel, so a tenant needs permission for them. Whoever can grant it does not.
 * @throws DrvsError NotAllowed
 */
export async function requireAllowedDvos(
  tx: Pick<Transaction, 'tenant'>,
  actor: Actor,
  tenant: { id: string; name: string },
  dvos: string,
): Promise<void> {
  if (!capabilitiesOf(dvos).nativePrograms || mayDo(actor, 'tenant:write')) return;
  if (await tx.tenant.count({ where: { id: tenant.id, allowedDvos: { has: dvos } } })) return;
  throw new DrvsError('NotAllowed', msg`the department ${tenant.name} may not create ${dvos} DRVMs`, {
    field: 'dvos',
    hint: msg`They run native code on the nodes. Ask a supra-administrator to run \`drvs tenant allow ${tenant.name} ${dvos}\`.`,
  });
}
