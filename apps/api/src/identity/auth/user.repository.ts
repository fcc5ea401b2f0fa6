import { DrvsError, msg } from '@drvs/contracts';
import type { Prisma, Tenant, User } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { byReference } from '../../platform/http/reference.js';
import { NO_PASSWORD } from './password.js';
import { lockCredentials } from './token-lineage.js';

export type UserRow = User & { tenant: Tenant | null };
export const WITH_TENANT = { tenant: true } as const;

/** The accounts that a course of an earlier release created, and on which no administrator has decided. */
export const NEEDS_RESTRICTION = { needsRestriction: true, role: 'member' } as const;

type TotpColumns = Pick<User, 'totpSecret' | 'totpStep' | 'recoveryCodes'>;
export const NO_TOTP: TotpColumns = { totpSecret: null, totpStep: null, recoveryCodes: [] };
export const hasTotp = ({ totpStep }: Pick<User, 'totpStep'>): boolean => totpStep !== null;

export async function findUser(tx: Transaction, reference: string): Promise<UserRow> {
  const row = await tx.user.findFirst({ where: byReference(reference), include: WITH_TENANT });
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no user ${reference}`, { hint: 'See `drvs user list`.' });
}

/** The writes to the table `app_user`. The caller owns the transaction. */
export const userRepository = {
  create(tx: Transaction, data: Prisma.UserCreateManyInput): Promise<UserRow> {
    return tx.user.create({ data, include: WITH_TENANT });
  },

  /** Creates restricted accounts without passwords. One parameter for all rows, which Prisma's `createMany` would bind value by value. */
  async createInvited(
    tx: Transaction,
    tenantId: string,
    users: readonly Pick<User, 'id' | 'name' | 'role' | 'displayName' | 'email'>[],
    courseId: string,
  ): Promise<void> {
    await tx.$executeRaw`
      INSERT INTO app_user (id, name, role, display_name, email, tenant_id, password_hash, restricted, created_by_course_id, links_by_name)
      SELECT *, ${tenantId}::uuid, ${NO_PASSWORD}::text, true, ${courseId}::uuid, role = 'member'
      FROM json_to_recordset(${JSON.stringify(users)}::json)
        AS person (id uuid, name text, role text, "displayName" text, email text)`;
  },

  /** @returns the users who were restricted */
  restrict(tx: Transaction, where: Prisma.UserWhereInput): Promise<User[]> {
    const data = { restricted: true, needsRestriction: false, generation: { increment: 1 } };
    return tx.user.updateManyAndReturn({ where, data });
  },

  /** Raises the generation. */
  revise(tx: Transaction, id: string, change: Prisma.UserUncheckedUpdateManyInput): Promise<UserRow> {
    const data = { ...change, generation: { increment: 1 } };
    return tx.user.update({ where: { id }, data, include: WITH_TENANT });
  },

  linkIdentity(
    tx: Transaction,
    id: string,
    data: { oidcSubject: string; displayName?: string; email?: string },
  ): Promise<UserRow> {
    return tx.user.update({ where: { id }, data: { ...data, linksByName: false }, include: WITH_TENANT });
  },

  /** An invited user is whoever receives the link, who need not be the directory's person of that name. */
  async stopLinkingByName(tx: Transaction, ids: readonly string[]): Promise<void> {
    await tx.$executeRaw`UPDATE app_user SET links_by_name = false WHERE id = ANY(${ids}::uuid[]) AND links_by_name`;
  },

  /**
   * For an account that somebody else may now control: it loses its users in other departments, until they invite it again.
   * @param provenEmail spares the users whose department knows this address too
   */
  async unlinkFrom(tx: Transaction, accountId: string, provenEmail: string | null = null): Promise<void> {
    await tx.$executeRaw`UPDATE app_user SET account_id = NULL, generation = generation + 1
      WHERE account_id = ${accountId}::uuid AND (email = ${provenEmail}) IS NOT TRUE`;
  },

  async setTotp(tx: Transaction, id: string, data: Partial<TotpColumns>): Promise<void> {
    await tx.user.update({ where: { id }, data });
  },

  /** Holds the row until the transaction ends. */
  async lock(tx: Transaction, id: string): Promise<UserRow> {
    await lockCredentials(tx, id);
    await tx.$queryRaw`SELECT 1 FROM app_user WHERE id = ${id}::uuid FOR UPDATE`;
    return findUser(tx, id);
  },

  async releaseHeld(tx: Transaction): Promise<void> {
    await tx.user.updateMany({ where: { isHeld: true }, data: { isHeld: false } });
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    await tx.user.delete({ where: { id } });
  },
};
