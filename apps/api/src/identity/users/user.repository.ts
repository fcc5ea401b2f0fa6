import type { Prisma, Tenant, User } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

export type UserRow = User & { tenant: Tenant | null };
export const WITH_TENANT = { tenant: true } as const;

/** The writes to the table `app_user`. The caller owns the transaction. */
export const userRepository = {
  create(tx: Transaction, data: Prisma.UserCreateManyInput): Promise<UserRow> {
    return tx.user.create({ data, include: WITH_TENANT });
  },

  /** Raises the generation. */
  revise(tx: Transaction, id: string, change: Prisma.UserUncheckedUpdateManyInput): Promise<UserRow> {
    const data = { ...change, generation: { increment: 1 } };
    return tx.user.update({ where: { id }, data, include: WITH_TENANT });
  },

  linkIdentity(tx: Transaction, id: string, oidcSubject: string): Promise<UserRow> {
    return tx.user.update({ where: { id }, data: { oidcSubject }, include: WITH_TENANT });
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    await tx.user.delete({ where: { id } });
  },
};
