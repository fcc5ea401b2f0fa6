import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { storedSoftware } from '../identity/tenants/stored-software.js';
import type { Transaction } from '../platform/database/database.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** How large a new image or environment may be, and the error for a larger one. */
export interface Room {
  bytes: number;
  exceeded(): DrvsError;
}

/** @param maxMiB the setting `images.maxMiB` */
export async function roomFor(
  tx: Transaction,
  tenantId: string,
  maxMiB: number,
  what: Localizable = 'the image',
): Promise<Room> {
  const where = { tenantId };
  const { name, quotaDiskGiB } = await tx.tenant.findUniqueOrThrow({ where: { id: tenantId } });
  const slices = await tx.slice.aggregate({ where, _sum: { diskGiB: true } });
  const software = await storedSoftware(tx, [tenantId]);
  const used = (slices._sum.diskGiB ?? 0) * GIB + (software.get(tenantId) ?? 0);
  const left = Math.max(0, (quotaDiskGiB ?? Number.POSITIVE_INFINITY) * GIB - used);
  if (left < maxMiB * MIB) {
    const message = msg`${what} needs more than the ${Math.floor(left / MIB)} MiB that are left of the disk quota of ${name}`;
    const hint = 'Delete an image or a DRVM, or have the quota raised.';
    return { bytes: left, exceeded: () => new DrvsError('QuotaExceeded', message, { hint }) };
  }
  return {
    bytes: maxMiB * MIB,
    exceeded: () =>
      new DrvsError('PayloadTooLarge', msg`${what} needs more than the limit of ${maxMiB} MiB`, {
        hint: 'Make it smaller, or ask a supra-administrator to raise the setting images.maxMiB.',
      }),
  };
}
