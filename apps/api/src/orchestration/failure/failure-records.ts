/** Writes the steps of a node's failure record, with what follows from them for the node and its DRVMs. */
import { capabilitiesOf, discardHint, reviveMessage } from '@drvs/contracts';
import { cordon, uncordon } from '../../cluster/nodes/cordon.js';
import { isFenced } from '../../cluster/nodes/fenced.js';
import { isReadOff } from '../../cluster/power/power-state.js';
import { isImageOnPrimary } from '../../drvms/model/image-node.js';
import { isReplicated } from '../../drvms/model/protection.js';
import { applyFence } from '../../drvms/pool/pool-failover.js';
import type { NodeFailure } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { columnsOf, recordOf } from './failure-rows.js';
import { type FailureStep, fencedBy } from './failure-state.js';

export interface NamedNode {
  id: string;
  name: string;
}

/** Before an evacuation: a node that was switched off needs no other proof than its driver's. */
export async function fenceIfReadOff(tx: Transaction, node: NamedNode): Promise<void> {
  const failure = await lockRecord(tx, node.id);
  const power = await tx.nodePower.findUnique({ where: { nodeId: node.id } });
  if (isFenced({ failure }) || !isReadOff(power)) return;
  await writeStep(
    tx,
    node,
    fencedBy(recordOf(failure), node.name, reviveMessage(power!.reason, power!.reasonText), Date.now()),
  );
}

/** Each DRVM whose primary was on it gets an event of its own. */
async function recordDrvmEvents(
  tx: Transaction,
  node: NamedNode,
  kind: 'node.lost' | 'node.fenced',
): Promise<void> {
  const slices = await tx.slice.findMany({
    where: { nodeId: node.id, parking: null },
    select: {
      index: true,
      drvm: {
        select: {
          id: true,
          name: true,
          dvos: true,
          homeIndex: true,
          replicas: true,
          suspendedAt: true,
          tenantId: true,
          tenant: { select: { name: true } },
        },
      },
    },
  });
  for (const { index, drvm } of slices) {
    const isHome = index === drvm.homeIndex && !capabilitiesOf(drvm.dvos).pooledFiles;
    if (kind === 'node.fenced' && !isHome) continue;
    const text =
      isHome && isReplicated(drvm) && isImageOnPrimary(drvm)
        ? `the programs of ${drvm.name} are saved on ${node.name}: it cannot resume, and an evacuation leaves its slice there. ${discardHint(drvm.name)}`
        : kind === 'node.lost'
          ? `${drvm.name} has lost its slice on ${node.name}${isHome ? ', where its servers and files are' : ''}`
          : `the primary of ${drvm.name} was on ${node.name}: its files are there. Wait until the node is back, or restore a backup on other nodes: drvs backup restore ${drvm.name} --as NAME`;
    await recordEvent(tx, {
      kind: isHome ? 'drvm.home-lost' : 'drvm.slice-lost',
      nodeId: node.id,
      node: node.name,
      ...aboutDrvm(drvm),
      text,
    });
  }
}

export async function lockRecord(tx: Transaction, nodeId: string): Promise<NodeFailure> {
  await tx.$executeRaw`INSERT INTO node_failure (node_id) VALUES (${nodeId}::uuid) ON CONFLICT DO NOTHING`;
  await tx.$queryRaw`SELECT 1 FROM node_failure WHERE node_id = ${nodeId}::uuid FOR NO KEY UPDATE`;
  return tx.nodeFailure.findUniqueOrThrow({ where: { nodeId } });
}

export async function recordEvacuation(
  tx: Pick<Transaction, 'nodeFailure'>,
  nodeId: string,
  operationId: string,
): Promise<void> {
  await tx.nodeFailure.updateMany({ where: { nodeId }, data: { operationId } });
}

export async function writeStep(tx: Transaction, node: NamedNode, step: FailureStep): Promise<void> {
  const before = await tx.nodeFailure.findUnique({ where: { nodeId: node.id }, select: { phase: true } });
  await tx.nodeFailure.update({
    where: { nodeId: node.id },
    data: { ...columnsOf(step.record), generation: { increment: 1 } },
  });
  if (isFenced({ failure: before }) !== isFenced({ failure: step.record })) await applyFence(tx, node.id);
  if (step.actions.includes('close')) await cordon(tx, node.id, 'the failure detector');
  if (step.actions.includes('open')) await uncordon(tx, node.id, 'the failure detector');
  if (!step.event) return;
  await recordEvent(tx, { ...step.event, nodeId: node.id, node: node.name });
  if (step.event.kind === 'node.lost' || step.event.kind === 'node.fenced')
    await recordDrvmEvents(tx, node, step.event.kind);
}
