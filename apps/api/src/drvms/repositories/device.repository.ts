import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Allocation = Pick<Prisma.DeviceAllocationCreateManyInput, 'deviceId' | 'nodeId' | 'drvmId' | 'tenantId'>;

/** Attaches devices to DRVMs and detaches them (table `device_allocation`). The caller owns the transaction. */
export const deviceRepository = {
  /** Fails when the device is attached already. */
  attach: (tx: Transaction, data: Allocation): Promise<unknown> =>
    tx.deviceAllocation.create({ data, select: { id: true } }),

  async attachIfFree(tx: Transaction, data: Allocation): Promise<boolean> {
    return (await tx.deviceAllocation.createMany({ data, skipDuplicates: true })).count > 0;
  },

  /** @returns whether any was attached */
  async detach(tx: Transaction, where: Prisma.DeviceAllocationWhereInput): Promise<boolean> {
    return (await tx.deviceAllocation.deleteMany({ where })).count > 0;
  },
};
