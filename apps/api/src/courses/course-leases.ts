/** A course's end is the lease of each of its DRVMs. The lease loop stops them, and deletes them after the keep period. */

import { capabilitiesOf } from '@drvs/contracts';
import { marksBehind } from '../drvms/model/lease-warnings.js';
import { keepAndIdleColumns, LeaseTerms } from '../drvms/placement/lease-request.js';
import { leaseRepository } from '../drvms/repositories/lease.repository.js';
import type { Transaction } from '../platform/database/database.js';
import type { CourseRow } from './course.repository.js';

/** Unless the template has an idle action: a DRVM that nobody uses must leave room for the others. A suspension ends no program. */
const defaultIdle = ({ dvos }: { dvos?: string }) =>
  ({ idleAction: capabilitiesOf(dvos).pooledFiles ? 'suspend' : 'stop', idleAfterSeconds: 3_600 }) as const;

const warningsPassed = (endsAt: Date): number | null => marksBehind((endsAt.getTime() - Date.now()) / 1000);

/** Gives the course's lease to those of these DRVMs that have none. */
export async function addLeases(
  tx: Transaction,
  course: CourseRow,
  drvmIds: readonly string[],
): Promise<void> {
  const { tenantId, endsAt, keepSeconds, request } = course;
  if (endsAt === null || drvmIds.length === 0) return;
  const terms = LeaseTerms.parse((request as { lease?: unknown }).lease ?? {});
  const columns = {
    ...keepAndIdleColumns({ ...(terms.idleAction ? terms : defaultIdle(request as object)), keepSeconds }),
    startsAt: new Date(Math.min(Date.now(), endsAt.getTime() - 1)),
    endsAt,
    warnedSeconds: warningsPassed(endsAt),
  };
  await leaseRepository.createMissing(tx, tenantId, drvmIds, columns);
}

/** A lease that ends later already stays as it is. @param before the course's earlier end */
export async function extendLeases(tx: Transaction, course: CourseRow, before: Date | null): Promise<void> {
  const endsAt = course.endsAt!;
  const drvmIds = await drvmIdsOf(tx, course);
  await leaseRepository.reviseAll(
    tx,
    { drvmId: { in: drvmIds }, endsAt: { lt: endsAt } },
    { endsAt, state: 'active', endedAt: null, isHeld: false, warnedSeconds: warningsPassed(endsAt) },
  );
  // Once a course has an end, a DRVM without a lease is one whose lease was removed on purpose.
  if (before === null) await addLeases(tx, course, drvmIds);
}

/** Ends every lease at the course's end. No keep period gets shorter, unless it was the course's own. */
export async function endLeases(tx: Transaction, course: CourseRow, keptBefore: number): Promise<void> {
  const { keepSeconds } = course;
  const endsAt = course.endsAt!;
  const drvmIds = await drvmIdsOf(tx, course);
  const own = { drvmId: { in: drvmIds } };
  const startsAt = new Date(endsAt.getTime() - 1);
  await leaseRepository.reviseAll(tx, { ...own, startsAt: { gt: startsAt } }, { startsAt });
  await leaseRepository.reviseAll(tx, { ...own, endsAt: { gt: endsAt } }, { endsAt });
  await leaseRepository.reviseAll(
    tx,
    { ...own, keepSeconds: { lte: Math.max(keepSeconds, keptBefore) } },
    { keepSeconds },
  );
  // The period counts from now also where the lease had ended, or a shorter one could be over already.
  await leaseRepository.reviseAll(tx, { ...own, state: 'ended' }, { endedAt: endsAt });
  await leaseRepository.reviseAll(tx, { ...own, isHeld: true }, { isHeld: false });
  await addLeases(tx, course, drvmIds);
}

export async function drvmIdsOf(tx: Transaction, { id: courseId }: { id: string }): Promise<string[]> {
  const seats = await tx.courseSeat.findMany({ where: { courseId }, select: { drvmId: true } });
  return seats.flatMap(({ drvmId }) => drvmId ?? []);
}
