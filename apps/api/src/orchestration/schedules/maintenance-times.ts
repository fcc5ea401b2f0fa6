import { announceNode } from '../../cluster/nodes/announce-node.js';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import type { Schedule } from '../../gen/client.js';
import type { Database } from '../../platform/database/database.js';
import { ScheduledPlan } from './scheduled-plan.js';

/** Records on each node when a schedule drains it next, and tells the DRVMs there. @param schedules the enabled ones, soonest first */
export async function noteMaintenanceTimes(
  database: Database,
  schedules: readonly Schedule[],
): Promise<void> {
  const drains = schedules.flatMap(({ request, nextDueAt }) => {
    const plan = ScheduledPlan.safeParse(request).data;
    return plan?.kind === 'drain' && nextDueAt ? { node: plan.node, nextDueAt } : [];
  });
  const nodes = await database.unrestricted.node.findMany({
    where: drains.length > 0 ? {} : { maintenanceAt: { not: null } },
    select: { id: true, name: true, maintenanceAt: true },
  });
  for (const { id, name, maintenanceAt } of nodes) {
    const next = drains.find(({ node }) => node === id || node === name)?.nextDueAt ?? null;
    if (next?.getTime() === maintenanceAt?.getTime()) continue;
    await database.system(async (tx) => {
      await nodeRepository.setMaintenanceAt(tx, id, next);
      await announceNode(tx, id);
    });
  }
}
