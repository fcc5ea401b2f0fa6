/** Keeps the owners and shares of a course's DRVMs in line with its people. No file is deleted. */

import { drvmRepository } from '../drvms/repositories/drvm.repository.js';
import { shareRepository } from '../drvms/repositories/share.repository.js';
import { addManagers } from '../drvms/sharing/sharing.service.js';
import { leaveGroup } from '../identity/groups/groups.service.js';
import { requireNotQuarantined } from '../operations/quarantine-guard.js';
import type { Transaction } from '../platform/database/database.js';
import { type CourseRow, courseRepository } from './course.repository.js';

export interface Grant {
  drvmId: string;
  userId: string;
}

/** Removes students or staff from the course, from its group and from all its DRVMs. */
export async function removePeople(
  tx: Transaction,
  { id: courseId, groupId }: CourseRow,
  userIds: readonly string[],
): Promise<void> {
  if (userIds.length === 0) return;
  if (groupId) await leaveGroup(tx, groupId, userIds);
  const grants = await tx.$queryRaw<Grant[]>`
    SELECT s.drvm_id::text AS "drvmId", g.user_id::text AS "userId"
    FROM course_seat s JOIN (SELECT id AS drvm_id, owner_id AS user_id FROM drvm
      UNION SELECT drvm_id, user_id FROM drvm_share
      UNION SELECT h.drvm_id, m.user_id FROM drvm_share h JOIN group_member m USING (group_id)
      UNION SELECT t.drvm_id, m.user_id FROM course_seat t JOIN course_member m ON m.seat_id = t.id) g USING (drvm_id)
    WHERE s.course_id = ${courseId}::uuid AND g.user_id = ANY(${userIds}::uuid[])`;
  await courseRepository.removePeople(tx, courseId, userIds);
  await withdrawAccess(tx, grants);
}

/** Call it once the seats have their new people, because a DRVM passes from a former owner to one of those. */
export async function withdrawAccess(tx: Transaction, grants: readonly Grant[]): Promise<void> {
  for (const [drvmId, own] of Map.groupBy(grants, ({ drvmId }) => drvmId)) {
    const userIds = own.map(({ userId }) => userId);
    await requireNotQuarantined(tx, drvmId);
    await shareRepository.remove(tx, { drvmId, userId: { in: userIds } });
    await tx.formerTeammate.createMany({
      data: userIds.map((userId) => ({ drvmId, userId })),
      skipDuplicates: true,
    });
    if ((await tx.drvm.count({ where: { id: drvmId, ownerId: { in: userIds } } })) > 0) {
      const heir = await tx.courseMember.findFirst({
        where: { seat: { drvmId } },
        orderBy: { userId: 'asc' },
      });
      await drvmRepository.passOn(tx, drvmId, heir?.userId ?? null);
    }
    await drvmRepository.revise(tx, drvmId);
  }
}

/** Lets people manage the existing DRVMs of their seats. One that everybody had left gets an owner again. */
export async function grantAccess(tx: Transaction, grants: readonly Grant[]): Promise<void> {
  if (grants.length === 0) return;
  await shareRepository.remove(tx, { OR: [...grants], access: { not: 'manage' } });
  await addManagers(tx, grants);
  await tx.formerTeammate.deleteMany({ where: { OR: [...grants] } });
  const where = { id: { in: grants.map(({ drvmId }) => drvmId) }, isPrivate: true, ownerId: null };
  for (const { id } of await tx.drvm.findMany({ where, select: { id: true } })) {
    await requireNotQuarantined(tx, id);
    await drvmRepository.passOn(tx, id, grants.find(({ drvmId }) => drvmId === id)!.userId);
    await drvmRepository.revise(tx, id);
  }
}
