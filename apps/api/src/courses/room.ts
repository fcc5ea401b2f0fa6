import { DrvsError } from '@drvs/contracts';
import { requireEnvironment } from '../drvms/model/drvm-environment.js';
import { withPinnedImage } from '../drvms/model/drvm-image.js';
import { clusterSnapshot } from '../drvms/placement/cluster-snapshot.js';
import { placementRequestOf, type SettledDrvm, withoutNodes } from '../drvms/placement/drvm-request.js';
import { chargeOf, occupy, placeNew, requireQuotaToStart } from '../drvms/placement/on-demand.js';
import { requireAllowedDvos } from '../identity/tenants/allowed-dvos.js';
import { requireQuota } from '../identity/tenants/quota.js';
import { quotaOf, usedBy } from '../identity/tenants/tenants.service.js';
import type { Actor } from '../platform/access/actor.js';
import { seesWholeCluster } from '../platform/access/permissions.js';
import type { Transaction } from '../platform/database/database.js';
import { sumAmounts } from '../platform/resources/amounts.js';
import { type CourseTerms, drvmRequestOf } from './course-terms.js';

/**
 * Counts DRVMs of one size against the department's quota and the nodes, without taking anything.
 * @returns a function that counts one more, or throws what its creation would
 */
export async function roomFor(
  tx: Transaction,
  actor: Actor,
  tenantId: string,
  request: SettledDrvm,
): Promise<() => void> {
  const tenant = await tx.tenant.findUniqueOrThrow({ where: { id: tenantId } });
  await requireAllowedDvos(tx, actor, tenant, request.dvos);
  await withPinnedImage(tx, tenant, request);
  await requireEnvironment(tx, tenant, request);
  const placement = placementRequestOf(request);
  const charge = chargeOf(request, placement.total);
  const quota = quotaOf(tenant);
  const nodes = await clusterSnapshot(tx, undefined, [], []);
  let used = await usedBy(tx, tenantId);
  let refusal: DrvsError | undefined;
  const take = (): void => {
    requireQuotaToStart(tenant.name, quota, placement.total);
    requireQuota(tenant.name, quota, used, charge);
    occupy(nodes, placeNew(request, placement, nodes), request);
    used = sumAmounts([used, charge]);
  };
  return () => {
    // All have one size, so the first refusal holds for the rest.
    if (refusal) throw refusal;
    try {
      take();
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      refusal = seesWholeCluster(actor) ? error : withoutNodes(error);
      throw refusal;
    }
  };
}

/** How many of a course's DRVMs could run together now: those that do, and what the quota and the nodes have left. */
export async function countAtOnce(
  tx: Transaction,
  terms: CourseTerms,
  courseId: string | undefined,
  planned: number,
): Promise<number> {
  const request = drvmRequestOf(terms);
  const placement = placementRequestOf({ ...request, diskGiB: 0, networkMbps: 0 });
  const quota = quotaOf(await tx.tenant.findUniqueOrThrow({ where: { id: terms.tenantId } }));
  const used = await usedBy(tx, terms.tenantId);
  const seats = courseId
    ? await tx.courseSeat.findMany({
        where: { courseId },
        select: { drvm: { select: { isReleased: true } } },
      })
    : [];
  const running = seats.filter(({ drvm }) => drvm?.isReleased === false).length;
  const byQuota = (['cpuMilli', 'memoryMiB'] as const).map(
    (name) => ((quota[name] ?? Number.POSITIVE_INFINITY) - used[name]) / placement.total[name],
  );
  const limit = Math.min(Math.max(planned, seats.length) - running, ...byQuota.map(Math.floor));
  const nodes = await clusterSnapshot(tx, undefined, [], []);
  let more = 0;
  try {
    for (; more < limit; more++) occupy(nodes, placeNew({}, placement, nodes), { dvos: request.dvos });
  } catch (error) {
    if (!(error instanceof DrvsError)) throw error;
  }
  return running + more;
}
