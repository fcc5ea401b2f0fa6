import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../database/database.js';

/** The writes to the table `setting`, which also holds the state of the planners, leases and loans. */
export const settingRepository = {
  async put(tx: Transaction, key: string, value: Prisma.InputJsonValue): Promise<void> {
    await tx.setting.upsert({ where: { key }, create: { key, value }, update: { value } });
  },

  async remove(tx: Transaction, key: string): Promise<void> {
    await tx.setting.deleteMany({ where: { key } });
  },
};
