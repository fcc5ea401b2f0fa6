import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Port = Prisma.PublishedPortCreateManyInput;

/** Every write to the table `published_port`. The caller owns the transaction. */
export const portRepository = {
  /** Fails when one of the ports is published already. */
  publish: (tx: Transaction, data: Port[]): Promise<unknown> => tx.publishedPort.createMany({ data }),

  async publishIfFree(tx: Transaction, data: Port): Promise<boolean> {
    return (await tx.publishedPort.createMany({ data, skipDuplicates: true })).count > 0;
  },

  unpublish: (tx: Transaction, where: Prisma.PublishedPortWhereInput): Promise<unknown> =>
    tx.publishedPort.deleteMany({ where }),
};
