/** A DRVM that released its CPU and memory claims them again when it starts: on its own nodes, or on others with room. */

import { DrvsError, msg, NO_RESOURCES } from '@drvs/contracts';
import { isEligible, type NodeSnapshot } from '@drvs/policy';
import { z } from 'zod';
import { lockInventories } from '../../cluster/nodes/inventory.repository.js';
import { cpuMismatches } from '../../cluster/nodes/node-cpu.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { quotaOf, usedBy } from '../../identity/tenants/tenants.service.js';
import type { Database, Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { blocksStart } from '../../platform/resources/parking.js';
import { lockDrvm } from '../model/drvm-view.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { rulesOf } from '../placement/placement-writes.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { classLoanFinder } from '../slice-changes/class-loans.js';
import type { SliceChangeOptions } from '../slice-changes/container-work.js';
import type { SliceChanges } from '../slice-changes/slice-changes.js';
import { guaranteedOf, type SpecifiedDrvm, specifiedDrvm } from '../specs/container-spec.js';
import { queueNodeOf, WITH_FEATURES } from '../specs/queue-nodes.js';
import { suspendedJobsExclude } from '../specs/suspended-rules.js';

/** Times that others may take the room that a move was planned for. */
const MAX_LOST_RACES = 20;
/** Such a request chose its nodes, or rules among them that single moves do not keep. */
const FixedNodes = z.union([
  z.object({ nodes: z.array(z.string()) }),
  z.object({ spreadOver: z.enum(['rack', 'site']) }),
]);

interface Move {
  from: string;
  to: string;
}
type Slice = SpecifiedDrvm['slices'][number];

/**
 * The moves after which it fits; none if it fits now, and the caller must then start it. The ledger stays locked until the
 * transaction ends. During a class, a course's DRVM takes the room that is lent to that first.
 * @throws DrvsError QuotaExceeded, InsufficientResources
 */
export async function movesToStart(tx: Transaction, drvmId: string): Promise<Move[]> {
  const drvm = await specifiedDrvm(tx, drvmId);
  const released = drvm.slices.filter(({ isReleased, classLoanId }) => isReleased && !classLoanId);
  if (released.length === 0) return [];
  await lockTenant(tx, drvm.tenantId);
  await lockInventories(tx);
  const loanFor = await classLoanFinder(tx, drvmId);
  const own = released.filter((slice) => blocksStart(slice) || !loanFor(slice.nodeId, slice));
  const overQuota = await quotaRefusalOf(tx, drvm, own);
  const nodes = await withoutLentMemory(tx, await clusterSnapshot(tx));
  const rules = await rulesOf(tx, drvm);
  const isOwn = (node: NodeSnapshot): boolean => drvm.slices.some(({ nodeId }) => nodeId === node.id);
  let others = nodes
    .filter((node) => !isOwn(node) && isEligible(node, rules))
    .sort((a, b) => b.free.memoryMiB - a.free.memoryMiB);
  const homeless = own
    .filter(
      (slice) =>
        overQuota ||
        blocksStart(slice) ||
        !nodes.some((node) => node.id === slice.nodeId && canRun(node, slice)),
    )
    .sort((a, b) => b.memoryMiB - a.memoryMiB);
  const moves: Move[] = [];
  for (const slice of homeless) {
    const ids = others.map(({ id }) => id);
    const unsuited = drvm.suspendedAt && (await cpuMismatches(tx, drvm.dvos, slice.nodeId, ids));
    const excluded = await excludedByJobs(tx, drvm, slice);
    const suited = isPinned(drvm, slice)
      ? []
      : others.filter((node) => canStore(node, slice) && !unsuited?.has(node.id) && !excluded.has(node.id));
    const target =
      suited.find((node) => loanFor(node.id, slice)) ??
      (overQuota ? undefined : suited.find((node) => canRun(node, slice)));
    if (!target) throw overQuota ?? (blocksStart(slice) ? parked(drvm, slice) : noRoom(drvm, slice, nodes));
    others = others.filter((node) => node !== target);
    moves.push({ from: slice.nodeId, to: target.id });
  }
  for (const slice of moves.length > 0 ? [] : released.filter((each) => !own.includes(each)))
    await sliceRepository.putOnClassLoan(tx, slice.id, loanFor(slice.nodeId, slice)!);
  return moves;
}

/** The ids of the nodes on which the suspended jobs in a slice must not resume. */
async function excludedByJobs(tx: Transaction, drvm: SpecifiedDrvm, slice: Slice): Promise<Set<string>> {
  if (drvm.suspendedAt === null) return new Set();
  const nodes = await tx.node.findMany({ select: { id: true, ...WITH_FEATURES } });
  const from = queueNodeOf(nodes.find(({ id }) => id === slice.nodeId)!);
  const excludes = suspendedJobsExclude(
    drvm,
    from,
    drvm.slices.map(({ node }) => node.name),
  );
  return new Set(nodes.flatMap((node) => (excludes(queueNodeOf(node)) ? node.id : [])));
}

/** After a class. @returns false, and changes nothing, if its nodes or the quota lack room for the slices on loans */
export async function claimOwnRoom(tx: Transaction, drvmId: string): Promise<boolean> {
  await lockDrvm(tx, drvmId);
  const drvm = await specifiedDrvm(tx, drvmId);
  const onLoan = drvm.slices.filter(({ classLoanId }) => classLoanId);
  await lockTenant(tx, drvm.tenantId);
  await lockInventories(tx);
  const nodeIds = onLoan.map(({ nodeId }) => nodeId);
  const nodes = await withoutLentMemory(tx, await clusterSnapshot(tx, nodeIds));
  const fits = (slice: Slice): boolean =>
    nodes.some((node) => node.id === slice.nodeId && canRun(node, slice));
  if (!onLoan.every(fits) || (await quotaRefusalOf(tx, drvm, onLoan))) return false;
  for (const { id } of onLoan) await sliceRepository.claim(tx, id);
  return true;
}

/** @throws DrvsError InsufficientResources if the DRVM needs a slice on a node that is out of service */
export async function requireNoneParked(tx: Transaction, drvmId: string): Promise<void> {
  if ((await tx.slice.count({ where: { drvmId, parking: { not: null } } })) === 0) return;
  const drvm = await specifiedDrvm(tx, drvmId);
  const slice = drvm.slices.find(blocksStart);
  if (slice) throw parked(drvm, slice);
}

const parked = ({ name }: SpecifiedDrvm, { node }: Slice): DrvsError =>
  new DrvsError(
    'InsufficientResources',
    msg`${name} cannot start now: ${node.name} is under maintenance, and no other node could take it`,
    {
      hint: 'Its files and saved programs are safe. It can start when an administrator has restored the node.',
    },
  );

/** Moves the stopped DRVM's slices until it fits, and claims its resources. It may be called again after a crash. */
export async function makeRoom(
  database: Database,
  changes: SliceChanges,
  drvmId: string,
  options: SliceChangeOptions,
): Promise<void> {
  await changes.rollBackOpen(options);
  for (let lost = 0; ;) {
    const move = await database.system(async (tx) => {
      await lockDrvm(tx, drvmId);
      const [first] = await movesToStart(tx, drvmId);
      if (!first) await drvmRepository.revise(tx, drvmId, { wantedState: 'running' });
      return first;
    });
    if (!move) return;
    try {
      await changes.move({ drvmId, ...move, claims: true }, options);
    } catch (error) {
      if (DrvsError.from(error).code !== 'InsufficientResources' || ++lost === MAX_LOST_RACES) throw error;
    }
  }
}

/** A loan of CPU ends when its room is claimed; one of memory cannot. */
async function withoutLentMemory(tx: Transaction, nodes: NodeSnapshot[]): Promise<NodeSnapshot[]> {
  const rows = await tx.inventory.findMany({ where: { class: 'memoryMiB' } });
  const lent = new Map(rows.map(({ nodeId, held, used }) => [nodeId, held - used]));
  return nodes.map((node) => ({
    ...node,
    free: { ...node.free, memoryMiB: node.free.memoryMiB - (lent.get(node.id) ?? 0) },
  }));
}

const canRun = ({ free }: NodeSnapshot, slice: Slice): boolean =>
  free.cpuMilli >= slice.cpuMilli && free.memoryMiB >= slice.memoryMiB;

const canStore = (node: NodeSnapshot, slice: Slice): boolean =>
  Math.max(0, node.free.diskGiB) >= slice.chargedDiskGiB &&
  Math.max(0, node.free.networkMbps) >= slice.networkMbps;

const isPinned = ({ request, devices, ports }: SpecifiedDrvm, slice: Slice): boolean =>
  FixedNodes.safeParse(request).success ||
  [...devices, ...ports].some(({ nodeId }) => nodeId === slice.nodeId);

async function quotaRefusalOf(
  tx: Transaction,
  drvm: SpecifiedDrvm,
  released: Slice[],
): Promise<DrvsError | undefined> {
  if (released.length === 0) return undefined;
  const tenant = await tx.tenant.findUniqueOrThrow({ where: { id: drvm.tenantId } });
  const { cpuMilli, memoryMiB } = sumAmounts(released.map(guaranteedOf));
  const quota = { ...quotaOf(tenant), diskGiB: null, networkMbps: null };
  const used = await usedBy(tx, tenant.id);
  try {
    requireQuota(tenant.name, quota, used, { ...NO_RESOURCES, cpuMilli, memoryMiB });
    return undefined;
  } catch (error) {
    const { code, details, texts } = DrvsError.from(error);
    return new DrvsError(code, msg`${drvm.name} cannot start now: ${texts.message}`, {
      hint: 'Try again when another DRVM of the department has stopped, or have the quota raised.',
      details: { ...details, reason: 'start', drvm: drvm.name },
    });
  }
}

/** Notifies the power planner of a start that a node which is off could make room for. Other errors are ignored. */
export async function noteRefusedStart(database: Database, drvmId: string, error: unknown): Promise<void> {
  if (!(error instanceof DrvsError) || error.details?.waitsForNode !== true) return;
  await drvmRepository.setStartRefused(database.unrestricted, drvmId);
}

function noRoom(drvm: SpecifiedDrvm, slice: Slice, nodes: readonly NodeSnapshot[]): DrvsError {
  const isBound = isPinned(drvm, slice);
  const waitsForNode = !isBound && nodes.some(({ state }) => state === 'off');
  const { cpu, memoryMiB } = toAmounts(guaranteedOf(slice));
  return new DrvsError(
    'InsufficientResources',
    isBound
      ? msg`${drvm.name} cannot start now: the node that it is bound to lacks ${cpu} vCPU and ${memoryMiB} MiB of free memory`
      : msg`${drvm.name} cannot start now: no node has ${cpu} vCPU and ${memoryMiB} MiB of free memory`,
    {
      hint: waitsForNode
        ? 'Its files are safe. Some nodes are off, and DRVS starts one if power is managed automatically: try again in a few minutes.'
        : 'Its files are safe. Try again when another DRVM has stopped.',
      details: { reason: 'start', drvm: drvm.name, cpu, memoryMiB, ...(waitsForNode && { waitsForNode }) },
    },
  );
}
