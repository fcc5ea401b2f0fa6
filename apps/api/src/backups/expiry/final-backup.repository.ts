import type { FinalBackup, Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Client = Pick<Transaction, 'finalBackup' | 'drvm'>;

/** Every write to the table `final_backup`. The caller owns the transaction. */
export const finalBackupRepository = {
  add: (tx: Client, data: Prisma.FinalBackupCreateManyInput): Promise<unknown> =>
    tx.finalBackup.createMany({ data, skipDuplicates: true }),

  markAnnounced: (tx: Client, ids: string[]): Promise<unknown> =>
    tx.finalBackup.updateMany({ where: { id: { in: ids } }, data: { isAnnounced: true } }),

  /** Those that are still kept, the newest first. A row is written when the deletion begins, and counts once the DRVM is gone. */
  async kept(tx: Client, where: Prisma.FinalBackupWhereInput): Promise<FinalBackup[]> {
    const rows = await tx.finalBackup.findMany({
      where: { ...where, keptUntil: { gt: new Date() } },
      orderBy: { id: 'desc' },
    });
    if (rows.length === 0) return [];
    const left = await tx.drvm.findMany({
      where: { id: { in: rows.map(({ drvmId }) => drvmId) } },
      select: { id: true },
    });
    return rows.filter(({ drvmId }) => !left.some(({ id }) => id === drvmId));
  },
};
