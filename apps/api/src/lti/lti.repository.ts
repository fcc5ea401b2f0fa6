import type { LtiLink, LtiPlatform, Prisma, User } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';

export type LinkRow = LtiLink & { platform: LtiPlatform };
export const WITH_PLATFORM = { platform: true } as const;

export interface KnownUser {
  user: User;
  /** False if the user connected an existing account that has changed since, and so may be somebody else's now. */
  isConfirmed: boolean;
}

/** The department's users that these subjects of a platform are. @returns them by subject */
export async function knownUsers(
  tx: Transaction,
  platformId: string,
  tenantId: string,
  subjects: readonly string[],
): Promise<Map<string, KnownUser>> {
  const identities = await tx.ltiIdentity.findMany({ where: { platformId, subject: { in: [...subjects] } } });
  const byUser = new Map(identities.map((identity) => [identity.userId, identity]));
  const users = await tx.user.findMany({ where: { tenantId, id: { in: [...byUser.keys()] } } });
  return new Map(
    users.map((user) => {
      const { subject, userGeneration } = byUser.get(user.id)!;
      return [subject, { user, isConfirmed: (userGeneration ?? user.generation) === user.generation }];
    }),
  );
}

/** The writes to the tables `lti_platform`, `lti_link`, `lti_identity`, `lti_launch` and `lti_score`. */
export const ltiRepository = {
  createPlatform: (tx: Transaction, data: Prisma.LtiPlatformCreateManyInput): Promise<unknown> =>
    tx.ltiPlatform.create({ data }),

  changePlatform: (tx: Transaction, id: string, data: Prisma.LtiPlatformUpdateInput): Promise<unknown> =>
    tx.ltiPlatform.update({ where: { id }, data }),

  removePlatform: (tx: Transaction, id: string): Promise<unknown> => tx.ltiPlatform.delete({ where: { id } }),

  createLink: (tx: Transaction, data: Prisma.LtiLinkCreateManyInput): Promise<LinkRow> =>
    tx.ltiLink.create({ data, include: WITH_PLATFORM }),

  changeLink: (
    tx: Transaction,
    courseId: string,
    data: Prisma.LtiLinkUpdateManyMutationInput,
  ): Promise<unknown> => tx.ltiLink.updateMany({ where: { courseId }, data }),

  /** One statement, because launches add subjects while a roster is read. */
  changeSubjects: (
    tx: Transaction,
    courseId: string,
    added: readonly string[],
    removed: readonly string[] = [],
  ): Promise<unknown> => tx.$executeRaw`
    UPDATE lti_link SET subjects = ARRAY(SELECT unnest(subjects || ${added}::text[]) EXCEPT SELECT unnest(${removed}::text[]))
    WHERE course_id = ${courseId}::uuid`,

  removeLink: (tx: Transaction, courseId: string): Promise<unknown> =>
    tx.ltiLink.deleteMany({ where: { courseId } }),

  addIdentities: (tx: Transaction, data: Prisma.LtiIdentityCreateManyInput[]): Promise<unknown> =>
    tx.ltiIdentity.createMany({ data }),

  removeIdentities: (tx: Transaction, platformId: string, userIds: string[]): Promise<unknown> =>
    tx.ltiIdentity.deleteMany({ where: { platformId, userId: { in: userIds } } }),

  /** @returns false if the nonce was used before */
  useNonce: async (tx: Transaction, nonce: string, expiresAt: Date): Promise<boolean> =>
    (await tx.ltiLaunch.createMany({ data: { nonce, expiresAt }, skipDuplicates: true })).count > 0,

  keepLaunch: (
    tx: Transaction,
    nonce: string,
    ticketHash: string,
    launch: Prisma.InputJsonValue,
  ): Promise<unknown> => tx.ltiLaunch.update({ where: { nonce }, data: { ticketHash, launch } }),

  /** @returns false if the ticket was spent before */
  spendTicket: async (tx: Transaction, ticketHash: string): Promise<boolean> =>
    (await tx.ltiLaunch.updateMany({ where: { ticketHash }, data: { ticketHash: null } })).count > 0,

  putScore: (tx: Transaction, data: Prisma.LtiScoreCreateManyInput): Promise<unknown> =>
    tx.ltiScore.upsert({
      where: { assignmentId_subject: { assignmentId: data.assignmentId, subject: data.subject } },
      create: data,
      update: data,
    }),
};
