import type { Actor } from '../../platform/access/actor.js';
import type { Transaction } from '../../platform/database/database.js';
import { personOf } from '../../platform/grants/drvm-access.js';

/**
 * Whether the DRVM belongs to a course that the actor runs within their course quota. Such a teacher starts and stops it.
 * @param tx bound to the actor, so it shows only their own quota
 */
export async function isCourseCreator(tx: Transaction, actor: Actor, drvmId: string): Promise<boolean> {
  if (actor.role !== 'member' || actor.limited || (await tx.courseQuota.count()) === 0) return false;
  const ownerId = await personOf(tx);
  return ownerId !== null && (await tx.courseSeat.count({ where: { drvmId, course: { ownerId } } })) > 0;
}
