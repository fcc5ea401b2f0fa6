import { CDI_PREFIX, capabilitiesOf, type HealthNeeds, isSiteTree } from '@drvs/contracts';
import { peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

/** The DRVMs that have a slice on the node, or will get it back after a drain. Without the latter, an emptied node would pass. */
export const drvmsOf = (node: Prisma.NodeWhereInput): Prisma.DrvmWhereInput => ({
  OR: [{ slices: { some: { node } } }, { departures: { some: { node } } }],
});

/** What the node's running DRVMs need from it. */
export async function needsOf(tx: Pick<Transaction, 'drvm'>, nodeId: string): Promise<HealthNeeds> {
  const drvms = await tx.drvm.findMany({
    where: { wantedState: 'running', linuxNumber: { not: null }, ...drvmsOf({ id: nodeId }) },
    select: {
      dvos: true,
      request: true,
      tenant: { select: { folders: true } },
      devices: { where: { nodeId }, select: { device: { select: { key: true } } } },
      departures: { where: { nodeId }, select: { deviceKeys: true } },
    },
  });
  const queues = drvms.filter(({ dvos }) => capabilitiesOf(dvos).slurmJobs);
  const folders = queues.flatMap(({ tenant, request }) =>
    tenant.folders.filter((folder) => !isSiteTree(folder) || peopleSettingsOf(request).accounts === 'site'),
  );
  const devices = queues.flatMap(({ devices, departures }) => [
    ...devices.map(({ device }) => device.key),
    ...departures.flatMap(({ deviceKeys }) => deviceKeys),
  ]);
  return {
    pool: drvms.length > 0,
    scratch: queues.length > 0,
    folders: [...new Set(folders)],
    gpus: devices.filter((key) => key.startsWith(CDI_PREFIX)),
  };
}
