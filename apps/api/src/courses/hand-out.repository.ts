import { Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';

type NewFile = Omit<Prisma.HandOutFileCreateManyInput, 'handOutId'>;

/** The writes to the tables `hand_out`, `hand_out_file` and `hand_out_delivery`. The caller owns the transaction. */
export const handOutRepository = {
  async create(
    tx: Transaction,
    data: Prisma.HandOutCreateManyInput,
    files: readonly NewFile[],
  ): Promise<string> {
    const { id } = await tx.handOut.create({ data, select: { id: true } });
    await tx.handOutFile.createMany({ data: files.map((file) => ({ ...file, handOutId: id })) });
    return id;
  },

  async withdraw(tx: Transaction, id: string): Promise<void> {
    await tx.handOut.updateMany({ where: { id, withdrawnAt: null }, data: { withdrawnAt: new Date() } });
    await tx.handOutDelivery.deleteMany({ where: { handOutId: id, state: { not: 'delivered' } } });
  },

  /** Queues for these DRVMs every hand-out of the course that they do not have. */
  addDeliveries: (
    tx: Transaction,
    courseId: string,
    drvmIds: readonly string[],
  ): Promise<unknown> => tx.$executeRaw`
    INSERT INTO hand_out_delivery (hand_out_id, drvm_id)
    SELECT h.id, drvm_id FROM hand_out h, unnest(${drvmIds}::uuid[]) AS drvm_id
    WHERE h.course_id = ${courseId}::uuid AND h.withdrawn_at IS NULL
    ON CONFLICT DO NOTHING`,

  reviseDeliveries: (
    tx: Transaction,
    where: Prisma.HandOutDeliveryWhereInput,
    data: Prisma.HandOutDeliveryUpdateManyMutationInput,
  ): Promise<unknown> =>
    tx.handOutDelivery.updateMany({ where, data: { error: Prisma.DbNull, retryAt: null, ...data } }),
};
