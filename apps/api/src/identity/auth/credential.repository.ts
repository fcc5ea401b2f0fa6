import type { Prisma, SshKey } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

const MAX_SESSIONS_PER_USER = 50;

type SessionSelection = { hash: string } | { userId: string; id?: string; hash?: { not: string } };
type SessionView = { viewAsTenantId: string | null; viewAsUserId: string | null; viewUntil: Date | null };

/**
 * The writes to the tables `session`, `api_token`, `ssh_key`, `account_link` and `enrolment_token`. The caller owns the transaction, and issues and
 * revokes under `lockCredentials`.
 */
export const credentialRepository = {
  /** Ends the user's oldest sessions above the limit. */
  async createSession(tx: Transaction, data: Prisma.SessionCreateManyInput): Promise<void> {
    await tx.session.create({ data });
    const surplus = await tx.session.findMany({
      where: { userId: data.userId },
      orderBy: { createdAt: 'desc' },
      skip: MAX_SESSIONS_PER_USER,
      select: { hash: true },
    });
    await tx.session.deleteMany({ where: { hash: { in: surplus.map(({ hash }) => hash) } } });
  },

  async extendSession(tx: Transaction, hash: string, expiresAt: Date): Promise<void> {
    await tx.session.updateMany({ where: { hash }, data: { expiresAt } });
  },

  async setSessionView(
    tx: Transaction,
    hash: string,
    data: SessionView | { actingUserId: string },
  ): Promise<void> {
    await tx.session.update({ where: { hash }, data });
  },

  async endSessions(tx: Transaction, where: SessionSelection): Promise<number> {
    return (await tx.session.deleteMany({ where })).count;
  },

  async createLinks(
    tx: Transaction,
    links: readonly { hash: string; userId: string }[],
    purpose: string,
    expiresAt: Date,
  ): Promise<void> {
    await tx.$executeRaw`
      INSERT INTO account_link (hash, user_id, purpose, expires_at)
      SELECT *, ${purpose}::text, ${expiresAt.toISOString()}::timestamptz
      FROM json_to_recordset(${JSON.stringify(links)}::json) AS link (hash text, "userId" uuid)`;
  },

  async useLink(tx: Transaction, hash: string): Promise<void> {
    await tx.accountLink.update({ where: { hash }, data: { usedAt: new Date() } });
  },

  async revokeLinksOf(tx: Transaction, ...userIds: string[]): Promise<void> {
    const where = { userId: { in: userIds }, usedAt: null, revokedAt: null };
    await tx.accountLink.updateMany({ where, data: { revokedAt: new Date() } });
  },

  /** Ends the user's sessions, tokens, SSH keys and links. @returns how many API tokens were revoked */
  async revokeAllOf(tx: Transaction, userId: string, { keepSshKeys = false } = {}): Promise<number> {
    await this.endSessions(tx, { userId });
    await this.revokeLinksOf(tx, userId);
    if (!keepSshKeys) await this.removeSshKeys(tx, { userId });
    return this.revokeTokensOf(tx, userId);
  },

  createSshKey: (tx: Transaction, data: Prisma.SshKeyCreateManyInput): Promise<SshKey> =>
    tx.sshKey.create({ data }),

  async markSshKeyUsed(tx: Transaction, id: string): Promise<void> {
    await tx.sshKey.updateMany({ where: { id }, data: { lastUsedAt: new Date() } });
  },

  async removeSshKeys(tx: Transaction, where: { userId: string; id?: string }): Promise<void> {
    await tx.sshKey.deleteMany({ where });
  },

  async createToken(tx: Transaction, data: Prisma.ApiTokenCreateManyInput): Promise<void> {
    await tx.apiToken.create({ data });
  },

  async markTokenUsed(tx: Transaction, id: string): Promise<void> {
    await tx.apiToken.updateMany({ where: { id }, data: { lastUsedAt: new Date() } });
  },

  /** With the unused enrolment tokens that they issued. */
  async revokeTokens(tx: Transaction, ids: string[]): Promise<void> {
    await tx.apiToken.updateMany({ where: { id: { in: ids } }, data: { revokedAt: new Date() } });
    await tx.enrolmentToken.deleteMany({ where: { parentId: { in: ids }, usedAt: null } });
  },

  /**
   * Spares the bootstrap token: the local stack supervises itself with it, and it was never obtained with a password.
   * @returns how many API tokens were revoked
   */
  async revokeTokensOf(tx: Transaction, userId: string): Promise<number> {
    await tx.enrolmentToken.deleteMany({ where: { createdById: userId, usedAt: null } });
    const where = { createdById: userId, revokedAt: null, isBootstrap: false };
    return (await tx.apiToken.updateMany({ where, data: { revokedAt: new Date() } })).count;
  },

  /** Revokes the tokens and removes the SSH keys that a restore of the database put on hold, unless they are kept. */
  async releaseHeld(tx: Transaction, areKept: boolean): Promise<void> {
    const [where, data] = [{ isHeld: true }, { isHeld: false }];
    if (!areKept) {
      await tx.apiToken.updateMany({ where: { ...where, revokedAt: null }, data: { revokedAt: new Date() } });
      await tx.sshKey.deleteMany({ where });
    }
    await tx.apiToken.updateMany({ where, data });
    await tx.sshKey.updateMany({ where, data });
  },

  async deleteTokensOf(tx: Transaction, userId: string): Promise<void> {
    await tx.apiToken.deleteMany({ where: { createdById: userId } });
  },

  async createEnrolmentTokens(tx: Transaction, data: Prisma.EnrolmentTokenCreateManyInput[]): Promise<void> {
    await tx.enrolmentToken.createMany({ data });
  },

  /** False when it is unknown, used or expired. */
  async useEnrolmentToken(tx: Transaction, hash: string): Promise<boolean> {
    const usedAt = new Date();
    const where = { hash, usedAt: null, expiresAt: { gt: usedAt } };
    return (await tx.enrolmentToken.updateMany({ where, data: { usedAt } })).count === 1;
  },

  async setEnrolledNode(tx: Transaction, hash: string, nodeId: string): Promise<void> {
    await tx.enrolmentToken.update({ where: { hash }, data: { nodeId } });
  },
};
