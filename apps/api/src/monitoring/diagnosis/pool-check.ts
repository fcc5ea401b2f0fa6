import { joinMessages, msg } from '@drvs/contracts';
import { clusterSnapshot } from '../../drvms/placement/cluster-snapshot.js';
import type { Transaction } from '../../platform/database/database.js';
import { ok, type Verdict, warning } from './findings.js';

/** Undefined while no DRVM has disk in a pool of known size. */
export async function checkPoolCapacity(tx: Transaction): Promise<Verdict | undefined> {
  const pools = [...new Set((await clusterSnapshot(tx)).flatMap(({ pool }) => (pool?.usedGiB ? pool : [])))];
  if (pools.length === 0) return undefined;
  const detail = joinMessages(
    pools.map(
      ({ trait, usedGiB, capacityGiB }) => msg`${usedGiB} of ${capacityGiB} GiB of ${trait} are allocated`,
    ),
    '; ',
  );
  if (pools.every(({ usedGiB, capacityGiB }) => usedGiB < capacityGiB)) return ok(detail);
  return warning(detail, msg`Shrink or delete a DRVM, or enlarge the pool or DRVS_OFFER_POOL_GIB.`);
}
