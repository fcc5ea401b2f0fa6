import { capabilitiesOf, DvosKind, NO_RESOURCES, type ResourceAmounts } from '@drvs/contracts';
import { minNodesFor } from '@drvs/policy';
import { z } from 'zod';
import type { Database } from '../../platform/database/database.js';
import { cpuToMilli } from '../../platform/resources/amounts.js';

/** Requests that are considered, those that have waited longest first. */
const MAX_WAITING = 50;
const MAX_NODES = 64;
/** A refused start counts as waiting for so long: its user has time to repeat it. */
const START_WAITS_MS = 10 * 60_000;

const Asked = z.object({
  cpu: z.number().positive(),
  memoryMiB: z.number().positive(),
  diskGiB: z.number().min(0).default(1),
  networkMbps: z.number().min(0).default(0),
  replicas: z.int().default(1),
  dvos: DvosKind.optional(),
  nodes: z.union([z.int().min(1), z.array(z.string()).min(1)]).optional(),
});

/** What the creations and starts that wait for room would take: for each its slices, each on a node of its own. */
export async function waitingSlices(
  tx: Pick<Database['unrestricted'], 'waitingRequest' | 'drvm'>,
): Promise<ResourceAmounts[][]> {
  const rows = await tx.waitingRequest.findMany({
    where: { state: 'waiting' },
    orderBy: { createdAt: 'asc' },
    take: MAX_WAITING,
    select: { input: true },
  });
  const refused = await tx.drvm.findMany({
    where: { isReleased: true, startRefusedAt: { gt: new Date(Date.now() - START_WAITS_MS) } },
    orderBy: { startRefusedAt: 'asc' },
    take: MAX_WAITING,
    select: { slices: { select: { cpuMilli: true, memoryMiB: true } } },
  });
  return [
    ...rows.map(({ input }) => slicesOf(input)).filter((slices) => slices.length > 0),
    ...refused.map(({ slices }) => slices.map((slice) => ({ ...NO_RESOURCES, ...slice }))),
  ];
}

function slicesOf(input: unknown): ResourceAmounts[] {
  const asked = Asked.safeParse(input);
  if (!asked.success) return [];
  const { cpu, memoryMiB, diskGiB, networkMbps, replicas, nodes = minNodesFor(replicas) } = asked.data;
  const count = Math.min(MAX_NODES, typeof nodes === 'number' ? nodes : nodes.length);
  const share = (amount: number): number => Math.ceil(amount / count);
  const one = {
    cpuMilli: share(cpuToMilli(cpu)),
    memoryMiB: share(memoryMiB),
    diskGiB: capabilitiesOf(asked.data.dvos).pooledFiles ? 0 : share(diskGiB),
    networkMbps: share(networkMbps),
  };
  return Array.from({ length: count }, () => one);
}
