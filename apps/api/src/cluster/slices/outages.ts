/** Published ports and devices belong to one node, and cannot follow a slice. Previews and events name them. */
import { describeOutage, type Outage } from '@drvs/contracts';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';

export const NODE_BINDINGS = {
  ports: { select: { nodeId: true, port: true }, orderBy: { port: 'asc' } },
  devices: { select: { nodeId: true, device: { select: { key: true } } } },
} as const;
export type NodeBindings = Prisma.DrvmGetPayload<{ select: typeof NODE_BINDINGS }>;

type BoundDrvm = NodeBindings & { name: string };
type NamedNode = { id: string; name: string };

const SUBJECTS = {
  node: { select: { id: true, name: true } },
  drvm: {
    select: { id: true, name: true, tenantId: true, tenant: { select: { name: true } }, ...NODE_BINDINGS },
  },
} as const;
type Subjects = Prisma.SliceGetPayload<{ select: typeof SUBJECTS }>;

export const portOutages = (
  kind: 'port.closed' | 'port.deleted',
  drvm: BoundDrvm,
  node: NamedNode,
): Outage[] =>
  drvm.ports
    .filter(({ nodeId }) => nodeId === node.id)
    .map(({ port }) => ({ kind, drvm: drvm.name, node: node.name, name: String(port) }));

export const outagesOfLeaving = (drvm: BoundDrvm, node: NamedNode): Outage[] => [
  ...portOutages('port.closed', drvm, node),
  ...drvm.devices
    .filter(({ nodeId }) => nodeId === node.id)
    .map(
      ({ device }): Outage => ({
        kind: 'device.released',
        drvm: drvm.name,
        node: node.name,
        name: device.key,
      }),
    ),
];

/** Call it before the slices are deleted. */
export async function recordSliceOutages(tx: Transaction, where: Prisma.SliceWhereInput): Promise<void> {
  for (const slice of await tx.slice.findMany({ where, select: SUBJECTS }))
    await recordOutages(tx, slice, outagesOfLeaving(slice.drvm, slice.node));
}

/** Call it before the node is deleted. */
export async function recordDeletedPorts(tx: Transaction, nodeId: string): Promise<void> {
  for (const each of await tx.publishedPort.findMany({
    where: { nodeId },
    distinct: 'drvmId',
    select: SUBJECTS,
  }))
    await recordOutages(tx, each, portOutages('port.deleted', each.drvm, each.node));
}

/** A parked slice keeps its devices. */
export async function recordParkedPorts(tx: Transaction, drvmId: string, nodeId: string): Promise<void> {
  for (const slice of await tx.slice.findMany({ where: { drvmId, nodeId }, select: SUBJECTS }))
    await recordOutages(tx, slice, portOutages('port.closed', slice.drvm, slice.node));
}

export async function recordReopenedPorts(tx: Transaction, drvmId: string, nodeId: string): Promise<void> {
  for (const { port, drvm, node } of await tx.publishedPort.findMany({
    where: { drvmId, nodeId },
    include: SUBJECTS,
  })) {
    await recordEvent(tx, {
      kind: 'port.reopened',
      ...about({ drvm, node }),
      text: `the published port ${node.name}:${port} of ${drvm.name} opens again, as ${drvm.name} returns to ${node.name}`,
      data: { name: String(port) },
    });
  }
}

async function recordOutages(tx: Transaction, subjects: Subjects, outages: Outage[]): Promise<void> {
  for (const outage of outages) {
    const { kind, name } = outage;
    await recordEvent(tx, { kind, ...about(subjects), text: describeOutage(outage), data: { name } });
  }
}

const about = ({ drvm, node }: Subjects) => ({ ...aboutDrvm(drvm), nodeId: node.id, node: node.name });
