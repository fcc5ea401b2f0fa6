import type { Transaction } from '../../platform/database/database.js';

/** The API's writes to the table `limited_use`. A trigger records each first use (prisma/code/actor.sql). */
export const limitedUseRepository = {
  /** What limited tokens wrote in one DRVM comes to another with its files. */
  async copy(tx: Pick<Transaction, 'limitedUse'>, from: string, to: string): Promise<void> {
    const uses = await tx.limitedUse.findMany({ where: { drvmId: from } });
    await tx.limitedUse.createMany({
      data: uses.map((use) => ({ ...use, drvmId: to })),
      skipDuplicates: true,
    });
  },
};
