import type { ClusterPlanStep, PlanOutcome } from '@drvs/contracts';
import { capabilitiesOf, DrvsError } from '@drvs/contracts';
import { announceNode } from '../../cluster/nodes/announce-node.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { deviceRepository } from '../../drvms/repositories/device.repository.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { type Transaction, toJson } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';

type SliceMove = Extract<ClusterPlanStep, { action: 'move-slice' | 'rebuild-slice' }>;

/**
 * Keeps the record of what is away from its node, in the transaction in which a slice has moved.
 * @param drained the node that the plan empties; null when it empties none
 */
export async function noteMove(
  tx: Transaction,
  move: SliceMove,
  { drained, operationId, position }: { drained: string | null; operationId: string; position: number },
): Promise<void> {
  const { drvmId, fromId, toId } = move;
  await returnDevices(tx, drvmId, toId);
  // It is back on its original node, or that part of it which once left.
  await tx.departure.deleteMany({ where: { drvmId, nodeId: toId, toNodeId: fromId } });
  // A job queue accepts the jobs that will fit once its slices are back.
  const drvm = await tx.drvm.findUnique({ where: { id: drvmId }, select: { dvos: true } });
  if (capabilitiesOf(drvm?.dvos).slurmJobs) await sliceRepository.renewSpecsOfDrvm(tx, drvmId);
  // What was away, and here for the time being, has moved on.
  if (!move.isPart)
    await tx.departure.updateMany({ where: { drvmId, toNodeId: fromId }, data: { toNodeId: toId } });
  if (fromId !== drained) return;
  const terms = {
    guaranteed: toJson(move.guaranteed),
    ceiling: toJson(move.ceiling),
    pids: move.pids,
    merged: move.merges,
    deviceKeys: move.isPart
      ? []
      : (move.outages ?? []).flatMap(({ kind, name }) => (kind === 'device.released' ? name : [])),
  };
  await tx.departure.upsert({
    where: { operationId_position: { operationId, position } },
    create: { nodeId: fromId, drvmId, toNodeId: toId, operationId, position, ...terms },
    update: terms,
  });
}

/** Attaches what a drain has detached, as far as that is still free, in service and within the quota. */
async function returnDevices(tx: Transaction, drvmId: string, nodeId: string): Promise<void> {
  const departures = await tx.departure.findMany({ where: { drvmId, nodeId }, select: { deviceKeys: true } });
  const keys = departures.flatMap(({ deviceKeys }) => deviceKeys);
  if (keys.length === 0) return;
  const drvm = await tx.drvm.findUniqueOrThrow({
    where: { id: drvmId },
    include: { tenant: { select: { name: true } } },
  });
  const { tenantId } = drvm;
  await lockTenant(tx, tenantId);
  const where = { nodeId, key: { in: keys }, present: true, reserved: 0, allocation: null };
  for (const { id: deviceId, type, key, node } of await tx.providedDevice.findMany({
    where,
    include: { node: { select: { name: true } } },
  })) {
    try {
      await requireDeviceQuota(tx, tenantId, { [type]: 1 });
    } catch (error) {
      if (DrvsError.from(error).code === 'QuotaExceeded') continue;
      throw error;
    }
    if (!(await deviceRepository.attachIfFree(tx, { deviceId, nodeId, drvmId, tenantId }))) continue;
    const device = `${node.name}/${key}`;
    const text = `${device} is attached to ${drvm.name} again, which has returned to ${node.name}`;
    await recordEvent(tx, {
      kind: 'device.attached',
      ...aboutDrvm(drvm),
      nodeId,
      node: node.name,
      text,
      data: { by: 'system', device },
    });
  }
  await announceNode(tx, nodeId);
}

/** What left a node stays where it is: nobody waits for it to come back any more. */
export async function forgetDepartures(tx: Transaction, nodeId: string): Promise<void> {
  await sliceRepository.renewSpecsOfDrvmsDrainedFrom(tx, nodeId);
  await tx.departure.deleteMany({ where: { nodeId } });
}

/** The slices, as `drvm@node`, that a restore left away only because their DRVM was busy. */
export const leftBusy = ({ stays }: PlanOutcome): string[] =>
  stays.flatMap(({ what, rule }) => (rule === 'busy' && what.includes('@') ? [what] : []));
