import {
  capabilitiesOf,
  committedBytes,
  DrvsError,
  msg,
  NO_RESOURCES,
  type OperationView,
  type PlanView,
  type ProcessRow,
  RESOURCE_CLASSES,
  type ResizeChange,
  type ResourceAmounts,
  TASK_HEADROOM_MIB,
} from '@drvs/contracts';
import {
  type NodeSnapshot,
  planResize,
  type ResizableSlice,
  type ResizeNode,
  type ResizePlan,
  requirePoolRoom,
  whyNotEligible,
  withDiskFor,
} from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { NODE_BINDINGS, type NodeBindings, outagesOfLeaving } from '../../cluster/slices/outages.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { quotaOf, usedBy } from '../../identity/tenants/tenants.service.js';
import { OperationsService } from '../../operations/operations.service.js';
import { reworded } from '../../operations/reworded.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { type DrvmRow, findDrvm, lockDrvm, onDrvm } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { replicasOf } from '../model/protection.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { chargeOf, withoutLoad } from '../placement/on-demand.js';
import { rulesOf } from '../placement/placement-writes.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { requireNothingUnderWay } from '../slice-changes/change-records.js';
import { endLoansOn, insertSlice, largest, writeTerms } from '../slice-changes/slice-terms.js';
import {
  ceilingOf,
  findSpecifiedDrvm,
  guaranteedOf,
  specifiedDrvm,
  termsOf,
  WITH_SPEC,
} from '../specs/container-spec.js';
import { requireRoomToResume } from './guest-resize.js';
import { primaryLifeOf } from './primary-loss.js';
import { type ResizeDrvm, totalsOf } from './resize-request.js';

const LIST_TIMEOUT_MS = 10_000;
const MIB = 1_048_576;
const GIB = 1_024 * MIB;

/** What the programs of a DRVM use on each of its nodes, by the node's name; null for one that is stopped. */
type Use = ReadonlyMap<string, { memoryMiB: number; processes: number; hasGuest: boolean }> | null;

type BoundDrvm = DrvmRow & NodeBindings;

/** Takes requests to make DRVMs larger or smaller, or to bring them to other nodes. */
@Injectable()
export class ResizeService {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
  ) {}

  /** What it would come to now; nothing is changed. */
  async plan(
    actor: Actor,
    reference: string,
    input: ResizeDrvm,
    generation: number | null,
  ): Promise<PlanView> {
    const { id } = await this.#resolve(actor, reference);
    const use = await this.#use(id);
    await this.#requireRoomForFiles(id, input);
    return this.database.system(async (tx) => {
      const { drvm, plan, nodes } = await this.#prepare(tx, actor, id, input, generation, use);
      return planViewOf(drvm, plan, nodes, seesWholeCluster(actor));
    });
  }

  /**
   * In one transaction: the plan is made on the locked ledger, what grows and what comes is taken in it, and the
   * operation that does the rest is queued.
   */
  async resize(
    actor: Actor,
    reference: string,
    input: ResizeDrvm,
    generation: number | null,
  ): Promise<OperationView> {
    const { id } = await this.#resolve(actor, reference);
    const use = await this.#use(id);
    await this.#requireRoomForFiles(id, input);
    const hasPrograms = [...(use?.values() ?? [])].some(({ processes }) => processes > 0);
    const primary =
      hasPrograms && (await primaryLifeOf(this.links, await specifiedDrvm(this.database.unrestricted, id)));
    const operationId = await this.database.system(async (tx) => {
      const { drvm, plan } = await this.#prepare(tx, actor, id, input, generation, use);
      const changes = await takeGrowth(tx, id, plan);
      await drvmRepository.revise(tx, id);
      const isElsewhere = changes.some(({ kind }) => kind !== 'resize');
      const kind = isElsewhere ? 'drvm.reconfigure' : 'drvm.resize';
      const operation = await this.operations.start(tx, {
        kind,
        ...onDrvm(drvm),
        params: toJson({ changes, ...(primary && { primary }) }),
        actor,
      });
      const words = plan.slices.map(({ node, reason }) => `${node}: ${reason}`).join('; ');
      await recordEvent(tx, {
        kind,
        ...aboutDrvm(drvm),
        text: `${actorLabel(actor)} resizes ${drvm.name}: ${words}`,
        data: { by: actorLabel(actor) },
      });
      await this.audit.append(tx, actor, kind, `drvm/${drvm.name}`, drvm.tenantId, {
        operation: operation.id,
        asked: toJson(input),
      });
      return operation.id;
    });
    return this.operations.show(actor, operationId);
  }

  #resolve(actor: Actor, reference: string): Promise<DrvmRow> {
    requirePermission(actor, 'drvm:write');
    return this.database.as(actor, (tx) => findDrvm(tx, reference));
  }

  async #prepare(
    tx: Transaction,
    actor: Actor,
    id: string,
    input: ResizeDrvm,
    generation: number | null,
    use: Use,
  ): Promise<{ drvm: BoundDrvm; plan: ResizePlan; nodes: ResizeNode[] }> {
    await lockDrvm(tx, id);
    const drvm = {
      ...(await findDrvm(tx, id)),
      ...(await tx.drvm.findUniqueOrThrow({ where: { id }, select: NODE_BINDINGS })),
    };
    requireGeneration(`the DRVM ${drvm.name}`, generation, drvm.generation);
    await requireNothingUnderWay(tx, id, null);
    if (drvm.authorityCertificate === null) {
      throw new DrvsError('StateConflict', msg`the creation of ${drvm.name} did not finish`, {
        hint: 'Delete it and create it again.',
      });
    }
    // Nobody else gives or frees anything until this ends; all take these locks in the same order.
    await lockTenant(tx, drvm.tenantId);
    await tx.$queryRaw`SELECT 1 FROM inventory ORDER BY node_id, class FOR UPDATE`;
    const nodes = await resizeNodes(tx, drvm, totalsOf(input).diskGiB);
    const request = {
      total: totalsOf(input),
      ceiling: totalsOf(input.ceiling ?? {}),
      nodes: nodesOf(input, nodes),
      replicas: replicasOf(drvm),
      ...(vmSpecOf(drvm)?.guests === 1 &&
        drvm.suspendedAt === null && {
          guestNode: drvm.slices.find(({ node }) => use?.get(node.name)?.hasGuest)?.nodeId ?? null,
        }),
    };
    requireKnownDisk(drvm, request.total.diskGiB, use);
    const plan = planFor(actor, () => planResize(request, slicesOf(drvm, use), nodes));
    if (plan.slices.length === 0) {
      throw new DrvsError('StateConflict', msg`${drvm.name} already has the requested size`, {
        hint: msg`See \`drvs drvm show ${drvm.name}\`.`,
      });
    }
    requireRoomToResume(drvm, plan);
    await requireQuotaFor(tx, drvm, plan);
    return { drvm, plan, nodes };
  }

  /** Pooled files are limited by the disk of all slices together, so no single container can refuse its share. */
  async #requireRoomForFiles(drvmId: string, input: ResizeDrvm): Promise<void> {
    const { diskGiB } = totalsOf(input);
    if (diskGiB === undefined) return;
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    if (!drvm || diskGiB >= drvm.slices.reduce((sum, slice) => sum + slice.diskGiB, 0)) return;
    const { guests, pooledFiles } = capabilitiesOf(drvm.dvos);
    if (guests)
      throw new DrvsError('InvalidInput', 'the disk of a guest can only grow', { field: 'diskGiB' });
    if (drvm.wantedState !== 'running' || !pooledFiles) return;
    const { node } = primarySliceOf(drvm);
    const { result } = await this.links.callContainer(node, drvmId, 'pool.usage', {});
    // An empty /home takes some space too.
    if (result.usedBytes <= Math.max(diskGiB * GIB, MIB)) return;
    const fits = Math.ceil(result.usedBytes / GIB);
    throw new DrvsError(
      'StateConflict',
      msg`/home of ${drvm.name} uses ${Math.ceil(result.usedBytes / MIB)} MiB, more than the requested ${diskGiB} GiB`,
      {
        field: 'diskGiB',
        hint: msg`${fits} GiB would fit now. Remove some files to go below that.`,
        details: { class: 'diskGiB', requested: diskGiB, fits },
      },
    );
  }

  /** @throws DrvsError ContainerUnreachable: what is in use is not guessed */
  async #use(drvmId: string): Promise<Use> {
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    if (drvm?.wantedState !== 'running' || drvm.authorityCertificate === null) return null;
    const { result } = await this.links.callContainer(
      primarySliceOf(drvm).node,
      drvmId,
      'process.list',
      {},
      { timeoutMs: LIST_TIMEOUT_MS },
    );
    const { memoryOverheadMiB } = capabilitiesOf(drvm.dvos);
    // Twice what the agent requires, as the tasks are measured again later.
    const headroomMiB = drvm.linuxNumber === null ? 0 : 2 * TASK_HEADROOM_MIB;
    const use = new Map(
      drvm.slices.map(({ node }) => [
        node.name,
        { memoryMiB: memoryOverheadMiB + headroomMiB, processes: 0, hasGuest: false },
      ]),
    );
    for (const { node, state, ...memory } of result as ProcessRow[]) {
      const there = use.get(node);
      if (!there || state === 'zombie') continue;
      there.memoryMiB += Math.ceil(committedBytes(memory) / MIB);
      there.processes++;
      there.hasGuest ||= memory.pid === 1;
    }
    return use;
  }
}

/** @throws DrvsError if its pool has no room for `diskGiB` in all */
async function resizeNodes(tx: Transaction, drvm: DrvmRow, diskGiB = 0): Promise<ResizeNode[]> {
  const request = await rulesOf(tx, drvm);
  const nodes = (await clusterSnapshot(tx)).map((node) => withDiskFor(request, node));
  requirePoolRoom(request, nodes, diskGiB - sumAmounts(drvm.slices.map(guaranteedOf)).diskGiB);
  // A released DRVM may take a whole node, of which its present slice is a part.
  const alone = (node: NodeSnapshot): NodeSnapshot => {
    const { free } = withoutLoad(node);
    const own = drvm.slices.find(({ nodeId }) => nodeId === node.id) ?? NO_RESOURCES;
    const [cpuMilli, memoryMiB] = [free.cpuMilli - own.cpuMilli, free.memoryMiB - own.memoryMiB];
    return { ...node, free: { ...free, cpuMilli, memoryMiB } };
  };
  return (drvm.isReleased ? nodes.map(alone) : nodes).map((node) => ({
    id: node.id,
    name: node.name,
    free: node.free,
    capacity: node.capacity ?? node.free,
    closed: whyNotEligible(node, request),
  }));
}

function nodesOf({ nodes: wish }: ResizeDrvm, nodes: readonly ResizeNode[]) {
  if (wish === undefined) return null;
  if (typeof wish === 'number') return wish;
  const idOf = (reference: string): string => {
    const node = nodes.find(({ id, name }) => id === reference || name === reference);
    if (node) return node.id;
    throw new DrvsError('InvalidInput', msg`there is no node ${reference}`, {
      field: 'nodes',
      hint: 'See `drvs node list`.',
    });
  };
  return { add: wish.add.map(idOf), remove: wish.remove.map(idOf) };
}

function slicesOf(drvm: BoundDrvm, use: Use): ResizableSlice[] {
  return drvm.slices.map((slice) => {
    const there = use?.get(slice.node.name);
    return {
      nodeId: slice.nodeId,
      node: slice.node.name,
      guaranteed: guaranteedOf(slice),
      ceiling: ceilingOf(slice),
      inUse: { ...NO_RESOURCES, memoryMiB: there && there.processes > 0 ? there.memoryMiB : 0 },
      processes: there?.processes ?? 0,
      isHome: slice.index === drvm.homeIndex,
      isBound: outagesOfLeaving(drvm, slice.node).length > 0,
    };
  });
}

/** How much its files take is known only while it runs: its primary refuses a disk that is too small for them. */
function requireKnownDisk(drvm: DrvmRow, diskGiB: number | undefined, use: Use): void {
  const now = drvm.slices.reduce((sum, slice) => sum + slice.diskGiB, 0);
  if (use !== null || diskGiB === undefined || diskGiB >= now) return;
  throw new DrvsError('StateConflict', msg`${drvm.name} is stopped: its disk usage is unknown`, {
    field: 'diskGiB',
    hint: msg`Start it first, then shrink its disk. ${now} GiB or more fit now.`,
    details: { class: 'diskGiB', requested: diskGiB, fits: now },
  });
}

async function requireQuotaFor(tx: Transaction, drvm: DrvmRow, plan: ResizePlan): Promise<void> {
  const sum = (terms: readonly ({ guaranteed: ResourceAmounts } | null)[]): ResourceAmounts =>
    chargeOf(
      { onDemand: drvm.isReleased },
      sumAmounts(terms.flatMap((one) => (one === null ? [] : [one.guaranteed]))),
    );
  const before = sum(plan.slices.map((slice) => slice.before));
  const after = sum(plan.slices.map((slice) => slice.after));
  const growth = { ...NO_RESOURCES };
  const quota = quotaOf(drvm.tenant);
  for (const name of RESOURCE_CLASSES) {
    growth[name] = Math.max(0, after[name] - before[name]);
    // Who holds more than a lowered quota may still shrink, and change what is within it.
    if (growth[name] === 0) quota[name] = null;
  }
  requireQuota(drvm.tenant.name, quota, await usedBy(tx, drvm.tenantId), growth);
}

/** @returns the changes in the order in which they are to be done: what comes, what grows, what goes, what shrinks */
export async function takeGrowth(tx: Transaction, drvmId: string, plan: ResizePlan): Promise<ResizeChange[]> {
  const drvm = await tx.drvm.findUniqueOrThrow({ where: { id: drvmId }, include: WITH_SPEC });
  const changes: ResizeChange[] = [];
  for (const { nodeId, node, before, after } of plan.slices) {
    const slice = drvm.slices.find((candidate) => candidate.nodeId === nodeId);
    if (before === null && after !== null) {
      const sliceId = await insertSlice(tx, drvm, nodeId, after);
      changes.push({ kind: 'add', sliceId, nodeId, node, after: { ...after, held: after.guaranteed } });
    } else if (slice && after === null) {
      changes.push({ kind: 'remove', sliceId: slice.id, nodeId, node, before: termsOf(slice) });
    } else if (slice && after !== null) {
      const now = termsOf(slice);
      const terms = { ...after, held: after.guaranteed };
      await endLoansOn(tx, nodeId);
      // What it had borrowed has just gone back.
      const unlent = termsOf(await tx.slice.findUniqueOrThrow({ where: { id: slice.id } }));
      await writeTerms(tx, slice.id, largest(unlent, terms));
      changes.push({
        kind: 'resize',
        sliceId: slice.id,
        nodeId,
        node,
        before: { ...now, held: now.guaranteed },
        after: terms,
      });
    }
  }
  const rank = (change: ResizeChange): number => {
    if (change.kind === 'add') return 0;
    if (change.kind === 'remove') return 2;
    const { before, after } = change;
    const grows = RESOURCE_CLASSES.some((name) => after.guaranteed[name] > before.guaranteed[name]);
    return grows ? 1 : 3;
  };
  return changes.sort((a, b) => rank(a) - rank(b));
}

/** A tenant does not learn the free capacity of nodes that it may not see. */
function planFor(actor: Actor, work: () => ResizePlan): ResizePlan {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof DrvsError) || seesWholeCluster(actor) || !error.details) throw error;
    const { free: _free, rejected: _rejected, ...details } = error.details;
    throw reworded(error, error.texts.message, details);
  }
}

const ACTIONS = { comes: 'slice.add', changes: 'slice.resize', goes: 'slice.remove' } as const;

function planViewOf(
  drvm: BoundDrvm,
  plan: ResizePlan,
  nodes: readonly ResizeNode[],
  seesAll: boolean,
): PlanView {
  const before = toAmounts(sumAmounts(drvm.slices.map(guaranteedOf)));
  const changed = plan.slices.flatMap(({ after }) => (after === null ? [] : [after.guaranteed]));
  const untouched = drvm.slices.filter(({ nodeId }) => !plan.slices.some((slice) => slice.nodeId === nodeId));
  const after = toAmounts(sumAmounts([...changed, ...untouched.map(guaranteedOf)]));
  let next = Math.max(drvm.nextSliceIndex, ...drvm.slices.map(({ index }) => index + 1));
  return {
    id: crypto.randomUUID(),
    kind: 'drvm.resize',
    snapshot: new Date().toISOString(),
    steps: plan.slices.map((slice) => {
      const { node, nodeId, reason, why } = slice;
      const action = slice.before === null ? 'comes' : slice.after === null ? 'goes' : 'changes';
      const index = drvm.slices.find((own) => own.nodeId === nodeId)?.index ?? next++;
      const amounts = toAmounts(slice.after?.guaranteed ?? NO_RESOURCES);
      const outages = action === 'goes' ? outagesOfLeaving(drvm, { id: nodeId, name: node }) : [];
      return {
        action: ACTIONS[action],
        node,
        index,
        ...amounts,
        reason,
        why,
        ...(outages.length > 0 && { outages }),
      };
    }),
    gain: {
      cpu: after.cpu - before.cpu,
      memoryMiB: after.memoryMiB - before.memoryMiB,
      diskGiB: after.diskGiB - before.diskGiB,
      networkMbps: after.networkMbps - before.networkMbps,
    },
    cost: {
      slicesThatCome: plan.slices.filter((slice) => slice.before === null).length,
      slicesThatGo: plan.slices.filter((slice) => slice.after === null).length,
    },
    rejected: seesAll
      ? plan.rejected.map(({ node, rule, reason }) => ({ what: node, rule, reason }))
      : plan.rejected.length === 0
        ? []
        : [
            {
              what: `${plan.rejected.length} of ${nodes.length} nodes`,
              rule: 'not-needed',
              reason: 'were not chosen',
            },
          ],
  };
}
