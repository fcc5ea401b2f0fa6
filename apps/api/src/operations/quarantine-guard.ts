import { DrvsError, msg } from '@drvs/contracts';
import type { Transaction } from '../platform/database/database.js';

/**
 * @param nodeId the node on which the DRVM is to be changed, if on one
 * @throws DrvsError StateConflict when the database's record of the DRVM is outdated, or that node's copy is quarantined
 */
export async function requireNotQuarantined(tx: Transaction, drvmId: string, nodeId?: string): Promise<void> {
  const copy = await tx.quarantinedCopy.findFirst({
    where: { drvmId, OR: [{ reason: 'newer' }, ...(nodeId === undefined ? [] : [{ nodeId }])] },
    select: { name: true, reason: true },
  });
  if (!copy) return;
  const name = copy.name ?? drvmId;
  throw new DrvsError(
    'StateConflict',
    copy.reason === 'newer'
      ? msg`${name} is quarantined: its nodes have a later configuration than the database`
      : msg`the node holds a quarantined copy of ${name}`,
    {
      hint: msg`A supra-administrator resolves it: \`drvs quarantine list\`, \`drvs quarantine adopt ${name}\`.`,
    },
  );
}
