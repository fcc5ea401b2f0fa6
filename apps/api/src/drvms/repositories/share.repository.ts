import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Writer = Pick<Transaction, 'drvmShare'>;

/** Every write to the table `drvm_share`. The caller owns the transaction. */
export const shareRepository = {
  /** A share that exists stays as it is. */
  add: (tx: Writer, data: Prisma.DrvmShareCreateManyInput[]): Promise<unknown> =>
    tx.drvmShare.createMany({ data, skipDuplicates: true }),

  /** @returns how many there were */
  async remove(tx: Writer, where: Prisma.DrvmShareWhereInput): Promise<number> {
    return (await tx.drvmShare.deleteMany({ where })).count;
  },
};
