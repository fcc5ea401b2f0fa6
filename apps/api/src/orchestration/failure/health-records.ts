/** Stores the result of a health check, and cordons or uncordons the node in the same transaction. */
import { type HealthItem, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { BY_HEALTH_CHECK, cordon, uncordon } from '../../cluster/nodes/cordon.js';
import { lockInventories } from '../../cluster/nodes/inventory.repository.js';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { cordonOf, isThroughProbation } from '../../cluster/nodes/node-rules.js';
import { OCCUPYING } from '../../cluster/nodes/node-view.js';
import type { Prisma } from '../../gen/client.js';
import { type Transaction, toJson } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import {
  faultsIn,
  HealthRecord,
  isDueToReturn,
  mayCordon,
  reasonFor,
  recentCordons,
} from './health-policy.js';

/** A task that could not move may have ended by then. */
const DRAIN_AGAIN_MS = 600_000;

export interface CheckOutcome {
  items: HealthItem[];
  /** For a node in service that has failed: the fault that is its own, or why it has none. */
  verdict?: HealthItem | 'common' | 'person' | 'off';
  /** An administrator has asked for the check. */
  isRequested: boolean;
}

export const inService = (): Prisma.NodeWhereInput => ({
  wantedState: 'active',
  lastSeenAt: { gt: new Date(Date.now() - NODE_DOWN_AFTER_MS) },
});

/** `restore-later`: the node takes no slice until its burn-in check has passed. */
type Plan = 'drain' | 'restore' | 'restore-later';

/** A transaction of the system. @returns the plan that the node needs */
export async function recordCheck(
  tx: Transaction,
  id: string,
  { items, verdict, isRequested }: CheckOutcome,
): Promise<Plan | undefined> {
  // Nodes that fail together must not all pass the limit.
  if (typeof verdict === 'object')
    await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.health'))::text`;
  await lockInventories(tx, [id]);
  const node = await readNode(tx, id);
  if (node === null) return undefined;
  const [nowMs, before, [fault]] = [Date.now(), HealthRecord.safeParse(node.health).data, faultsIn(items)];
  const record: HealthRecord = {
    at: new Date(nowMs).toISOString(),
    items,
    sparedBecause: typeof verdict === 'string' ? verdict : null,
    cordonedAt: before?.cordonedAt ?? [],
    passingSince: fault ? undefined : (before?.passingSince ?? nowMs),
    drainedAt: before?.drainedAt,
  };
  const hadFault = faultsIn(before?.items ?? []).length > 0;
  if (hadFault !== (fault !== undefined)) await announce(tx, node, fault);
  let isOpen = node.wantedState === 'active';
  let plan: Plan | undefined;
  if (isOpen && typeof verdict === 'object') {
    if (await isWithinLimit(tx)) {
      record.cordonedAt = [...recentCordons(record.cordonedAt, nowMs), nowMs];
      await cordon(tx, id, BY_HEALTH_CHECK, reasonFor(verdict, record.cordonedAt));
      plan = 'drain';
    } else record.sparedBecause = 'limit';
  } else if (node.wantedState === 'drained' && cordonOf(node)?.isAutomatic) {
    if (!fault && (isRequested || isDueToReturn(record, nowMs)))
      isOpen = await uncordon(tx, id, BY_HEALTH_CHECK);
    else if (node._count.slices > 0 && nowMs - (record.drainedAt ?? 0) >= DRAIN_AGAIN_MS) plan = 'drain';
  }
  if (isOpen && !fault && record.drainedAt !== undefined)
    plan = isThroughProbation(node) ? 'restore' : 'restore-later';
  await nodeRepository.setHealth(tx, id, toJson(record));
  return plan;
}

/** Notes that a plan has begun. One that could not begin is asked for again by the next check. */
export async function recordPlan(tx: Transaction, id: string, plan: 'drain' | 'restore'): Promise<void> {
  await lockInventories(tx, [id]);
  const record = HealthRecord.safeParse((await readNode(tx, id))?.health).data;
  const drainedAt = plan === 'drain' ? Date.now() : undefined;
  if (record) await nodeRepository.setHealth(tx, id, toJson({ ...record, drainedAt }));
}

const readNode = (tx: Transaction, id: string) =>
  tx.node.findUnique({
    where: { id },
    select: {
      id: true,
      name: true,
      wantedState: true,
      probation: true,
      cordon: true,
      health: true,
      _count: { select: { slices: { where: OCCUPYING } } },
    },
  });

async function isWithinLimit(tx: Transaction): Promise<boolean> {
  const isAutomatic = {
    wantedState: 'drained',
    cordon: { path: ['isAutomatic'], equals: true },
  } satisfies Prisma.NodeWhereInput;
  return mayCordon({
    all: await tx.node.count(),
    open: await tx.node.count({ where: inService() }),
    automatic: await tx.node.count({ where: isAutomatic }),
  });
}

function announce(
  tx: Transaction,
  { id, name }: { id: string; name: string },
  fault?: HealthItem,
): Promise<unknown> {
  const about = { nodeId: id, node: name };
  if (!fault)
    return recordEvent(tx, { kind: 'node.healthy', ...about, text: `${name} passes its health check again` });
  const reason = `${fault.name}: ${fault.detail}`;
  return recordEvent(tx, {
    kind: 'node.unhealthy',
    ...about,
    text: `${name} failed its health check: ${reason}`,
    data: { reason },
  });
}
