import { DrvsError, type HomeView, msg, type PersonalQuotaView, type ResourceAmounts } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';

/** Null when the department does not let its members create DRVMs. */
export async function personalQuotaOf(
  tx: Pick<Transaction, 'personalQuota'>,
  tenantId: string,
): Promise<PersonalQuotaView | null> {
  const row = await tx.personalQuota.findUnique({ where: { tenantId } });
  if (row === null) return null;
  const { drvms, cpuMilli, memoryMiB, diskGiB } = row;
  return { drvms, cpu: cpuMilli === null ? null : cpuMilli / 1000, memoryMiB, diskGiB };
}

export async function setPersonalQuota(
  tx: Transaction,
  tenantId: string,
  quota: PersonalQuotaView | null,
): Promise<void> {
  await tx.personalQuota.deleteMany({ where: { tenantId } });
  if (quota === null) return;
  const { cpu, ...others } = quota;
  const cpuMilli = cpu === null ? null : Math.round(cpu * 1000);
  await tx.personalQuota.create({ data: { tenantId, cpuMilli, ...others } });
}

/** Every DRVM of the person counts, whoever created it, except those of courses. */
export async function ownedBy(tx: Transaction, ownerId: string): Promise<HomeView['owned']> {
  const owned = { ownerId, seat: null };
  const drvms = await tx.drvm.count({ where: owned });
  const { _sum: sum } = await tx.slice.aggregate({
    where: { drvm: owned },
    _sum: { cpuMilli: true, memoryMiB: true, diskGiB: true },
  });
  return { drvms, cpu: (sum.cpuMilli ?? 0) / 1000, memoryMiB: sum.memoryMiB ?? 0, diskGiB: sum.diskGiB ?? 0 };
}

export const noSelfService = (): DrvsError =>
  new DrvsError('NotAllowed', 'in this department, only administrators create and delete DRVMs', {
    hint: 'Ask an administrator of the department.',
  });

const UNITS = { drvms: 'DRVMs', cpu: 'vCPUs', memoryMiB: 'MiB of memory', diskGiB: 'GiB of disk' } as const;

/** @throws DrvsError NotAllowed, QuotaExceeded unless the person may own one more DRVM of this size */
export async function requirePersonalQuota(
  tx: Transaction,
  tenantId: string,
  ownerId: string,
  { cpuMilli, memoryMiB, diskGiB }: ResourceAmounts,
): Promise<void> {
  const quota = await personalQuotaOf(tx, tenantId);
  if (quota === null) throw noSelfService();
  const owned = await ownedBy(tx, ownerId);
  const asked = { drvms: 1, cpu: cpuMilli / 1000, memoryMiB, diskGiB };
  for (const name of Object.keys(UNITS) as (keyof typeof UNITS)[]) {
    const limit = quota[name];
    // In thousandths: 0.1 + 0.2 vCPUs must fit into 0.3.
    if (limit === null || Math.round((owned[name] + asked[name] - limit) * 1000) <= 0) continue;
    throw new DrvsError(
      'QuotaExceeded',
      msg`your personal quota of ${UNITS[name]} is ${limit}: you have ${owned[name]}, and this needs ${asked[name]} more`,
      {
        hint: 'Delete a DRVM that you no longer need, or ask an administrator of the department.',
        details: { personal: name, limit, owned: owned[name], asked: asked[name] },
      },
    );
  }
}
