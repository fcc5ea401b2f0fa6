import {
  Amounts,
  ClusterPlanStep,
  ClusterPlanView,
  DrvsError,
  msg,
  type NodeDetailView,
  type OperationView,
  type Page,
  PLANNER_KINDS,
  type PlannerKind,
  type ResourceAmounts,
} from '@drvs/contracts';
import type { Departure, DrainMeasures } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { cordon, uncordon } from '../../cluster/nodes/cordon.js';
import { nodeDetailViewOf } from '../../cluster/nodes/node-view.js';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { DemandForecast } from '../../cluster/power/demand-forecast.js';
import { findDrvm } from '../../drvms/state/drvm-view.js';
import type { Plan, Prisma } from '../../gen/client.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorId, actorLabel, SYSTEM } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { requireUseOfAll } from '../../platform/grants/drvm-access.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';
import { fromAmounts } from '../../platform/resources/amounts.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { clusterPlan, type PlannedCluster, type PlanWish } from './cluster-plan.js';
import { forgetDepartures } from './departures.js';
import { generationsOf } from './live-snapshot.js';
import { LiveStates, type Observation, withoutPins } from './live-state.service.js';
import { parkingStepsOf } from './parking-steps.js';
import { claimsOf, clashOf } from './plan-claims.js';
import type { PlanRequest } from './plan-request.js';
import { PlanWork } from './plan-work.js';
import { modeOf, policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';
import { waitingSlices } from './waiting-slices.js';

/** Load is not what it was after this. */
const PLAN_GOOD_FOR_MS = 10 * 60_000;
/** A plan that is carried out at once is made so often at most. */
const PLANNED_ATTEMPTS = 3;

const Basis = z.object({
  nodes: z.record(z.string(), z.int()),
  drvms: z.record(z.string(), z.int()),
  /** What each slice that a step is about is guaranteed, by `drvm@node` with ids; null where there is none. */
  slices: z.record(z.string(), z.string().nullable()).default({}),
});
type Basis = z.infer<typeof Basis>;

interface DrainOptions extends DrainMeasures {
  /** A slice leaves without its GPUs, once no task uses them. */
  leavesGpus?: boolean;
}

const WITH_STATE = { operation: { select: { state: true } } } as const;
type PlanRow = Plan & { operation?: { state: string } | null };

/** What is asked for, with what was found for it. */
interface Question {
  /** Whose it is; null: the cluster's. */
  tenantId: string | null;
  kind: ClusterPlanView['kind'];
  node: { id: string; name: string } | null;
  request: Prisma.InputJsonObject;
  origin: ClusterPlanView['origin'];
}

/**
 * Makes plans of the running cluster and has them carried out. A plan is kept with what it counts on: the generations of
 * nodes and DRVMs, and the sizes of slices. When one of them has changed, or the plan is old, it is made anew rather
 * than carried out; and what one plan that is being carried out counts on, another does not touch.
 */
@Injectable()
export class PlansService {
  /** Set by the failure detector. It runs in the transaction that accepts the plan. */
  beforeEvacuation?: (tx: Transaction, node: { id: string; name: string }) => Promise<void>;

  constructor(
    private readonly database: Database,
    private readonly states: LiveStates,
    private readonly operations: OperationsService,
    private readonly settings: PlannerSettings,
    private readonly clusterSettings: SettingsService,
    private readonly forecast: DemandForecast,
    private readonly audit: AuditService,
  ) {}

  /**
   * Nothing is changed but that the plan is kept. A department plans moves of processes within its own DRVMs.
   * @param retriesPinned plans as if no task were pinned, since its obstacle may be gone
   * @throws DrvsError StateConflict for a kind that is switched off, or a node in no state for it
   */
  async make(
    actor: Actor,
    request: PlanRequest,
    origin: ClusterPlanView['origin'] = 'request',
    retriesPinned = false,
    { leavesGpus, ...measures }: DrainOptions = {},
  ): Promise<ClusterPlanView> {
    requirePermission(actor, 'plan:write');
    if (request.kind !== 'balance') requirePermission(actor, 'node:write');
    const kept = await this.settings.kept();
    if (isPlannerKind(request.kind) && modeOf(kept, request.kind) === 'off') {
      throw new DrvsError('StateConflict', msg`plans to ${request.kind} are switched off`, {
        hint: msg`Switch them on: drvs policy set ${request.kind}=manual`,
      });
    }
    const node =
      'node' in request
        ? await this.database.as(actor, async (tx) => {
            const { id, name } = await findNode(tx, request.node);
            return { id, name };
          })
        : null;
    const wish = await this.#wish(request, node);
    const observed = await this.states.observe(actor);
    const seen = { ...(retriesPinned ? withoutPins(observed) : observed), leavesGpus };
    const planned = clusterPlan(seen, policyOf(kept), { ...wish, ...measures }, seesWholeCluster(actor));
    const { kind, ...asked } = request;
    const question = { kind, node, tenantId: actor.tenantId, request: asked, origin };
    return this.#keep(actor, question, seen, planned);
  }

  /**
   * Brings what a DRVM has on nodes that break its rules to nodes that keep them, at once. Whoever may set its rules may
   * ask for it: nothing of others moves, and their DRVMs are not named.
   * @throws DrvsError StateConflict when it breaks none, or nothing of it can be repaired now
   */
  async repairRules(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'drvm:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    const policy = policyOf(await this.settings.kept());
    return this.#fresh(async () => {
      const all = await this.states.observe(SYSTEM);
      const seen = actor.tenantId === null ? all : withoutNamesOfOthers(all, tenantId);
      const planned = clusterPlan(seen, policy, { kind: 'mend', drvmId: id }, true);
      if (planned.steps.length === 0) {
        const why = planned.rejected.filter(({ what }) => what.startsWith(name)).map(({ reason }) => reason);
        throw new DrvsError(
          'StateConflict',
          why.length === 0
            ? msg`${name} breaks none of its rules: there is nothing to fix`
            : msg`the rule violations of ${name} cannot be fixed now: ${why.join('; ')}`,
          { hint: msg`See \`drvs drvm rules ${name}\`.`, details: { reasons: why } },
        );
      }
      const request = { drvm: id };
      const question: Question = { kind: 'balance', node: null, tenantId, request, origin: 'request' };
      const plan = await this.#keep(actor, question, seen, planned);
      return this.#carryOut(actor, plan.id, () => undefined);
    });
  }

  /**
   * A plan of the way back from one that was carried out, as far as it was.
   * @throws DrvsError StateConflict when it was not carried out, or is not over yet
   */
  async undo(actor: Actor, id: string): Promise<ClusterPlanView> {
    requirePermission(actor, 'plan:write');
    const row = await this.#find(actor, id);
    const operation =
      row.operationId === null
        ? null
        : await this.database.as(actor, (tx) =>
            tx.operation.findUnique({
              where: { id: row.operationId! },
              include: { steps: { orderBy: { position: 'asc' } } },
            }),
          );
    if (!operation) {
      throw new DrvsError('StateConflict', 'The plan has not been carried out: there is nothing to undo', {
        hint: 'See `drvs plan list`.',
      });
    }
    if (operation.endedAt === null) {
      throw new DrvsError('StateConflict', 'The plan is still being carried out', {
        hint: msg`Stop it first: drvs op cancel ${operation.id}`,
        details: { operation: operation.id },
      });
    }
    if (row.kind !== 'balance') requirePermission(actor, 'node:write');
    await this.database.as(actor, (tx) => requireUseOfAll(tx, actor, row.drvmIds));
    const work = z.array(ClusterPlanStep).parse(row.steps);
    const done = work.filter((_, position) => operation.steps[position]?.state === 'succeeded');
    const policy = policyOf(await this.settings.kept());
    const seen = await this.states.observe(actor);
    const planned = clusterPlan(seen, policy, { kind: 'undo', done }, seesWholeCluster(actor));
    const node = row.node === null || row.nodeId === null ? null : { id: row.nodeId, name: row.node };
    const { tenantId } = actor;
    const question: Question = { kind: 'undo', node, tenantId, request: { plan: id }, origin: 'request' };
    return this.#keep(actor, question, seen, planned);
  }

  /** The newest first. */
  async list(actor: Actor, query: PageQuery): Promise<Page<ClusterPlanView>> {
    requirePermission(actor, 'plan:read');
    const page = keyset(query, 'id', 'desc', z.uuid());
    const rows = await this.database.as(actor, (tx) =>
      tx.plan.findMany({ ...page.args, include: WITH_STATE }),
    );
    return page.of(rows, planView);
  }

  async show(actor: Actor, id: string): Promise<ClusterPlanView> {
    return planView(await this.#find(actor, id));
  }

  /**
   * Has the plan carried out, once.
   * @throws DrvsError StaleGeneration when it is too old or what it counts on has changed; StateConflict when it was
   * carried out before; OperationUnderWay while another plan, or a change of one of its DRVMs, is under way
   */
  async apply(actor: Actor, id: string, cause?: string): Promise<OperationView> {
    requirePermission(actor, 'plan:write');
    const { kind, drvmIds } = await this.#find(actor, id);
    await this.database.as(actor, (tx) => requireUseOfAll(tx, actor, drvmIds));
    if (kind !== 'balance' && kind !== 'undo') requirePermission(actor, 'node:write');
    const requireMay = (view: ClusterPlanView): void => {
      if (needsWholeCluster(view)) requirePermission(actor, 'node:write');
    };
    return this.#carryOut(actor, id, requireMay, cause);
  }

  async #carryOut(
    actor: Actor,
    id: string,
    requireMay: (view: ClusterPlanView) => void,
    cause?: string,
  ): Promise<OperationView> {
    const operationId = await this.database.system(async (tx) => {
      // Plans are accepted one after another: each sees what those before it claim.
      await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.plans'))::text`;
      const row = await tx.plan.findUnique({ where: { id } });
      if (!row) throw notFound(id);
      await requireFresh(tx, row);
      const view = planView(row);
      requireMay(view);
      await requireUnclaimed(tx, view);
      const { node, steps: work, rejected, origin } = view;
      if (view.kind === 'evacuate' && row.nodeId !== null)
        await this.beforeEvacuation?.(tx, { id: row.nodeId, name: node! });
      const params: PlanWork = {
        plan: id,
        kind: view.kind,
        node,
        nodeId: row.nodeId,
        work,
        rejected,
        origin,
        ...(cause === undefined ? {} : { cause }),
      };
      const operation = await this.operations.start(tx, {
        kind: 'plan.apply',
        subject: node === null ? `plan/${view.kind}` : `node/${node}`,
        tenantId: row.tenantId,
        drvmId: null,
        params: { ...params, requesterId: actorId(actor) } as unknown as Prisma.InputJsonObject,
        actor,
      });
      await tx.plan.update({ where: { id }, data: { appliedAt: new Date(), operationId: operation.id } });
      await this.audit.append(tx, actor, 'plan.apply', `plan/${id}`, row.tenantId, {
        kind: view.kind,
        node,
        moves: view.cost.moves,
        steps: work.length,
        origin,
        operation: operation.id,
      });
      return operation.id;
    });
    return this.operations.show(actor, operationId);
  }

  /**
   * Closes the node first, so that nothing new comes to it while the plan is made; then carries out a drain. One that
   * stopped half way goes on with what is left.
   * @param remove the node is removed for good once it is empty
   * @param cause the step of another operation that wants it
   */
  async drain(
    actor: Actor,
    reference: string,
    remove = false,
    cause?: string,
    allowUnprotected?: boolean,
    options: DrainOptions = {},
  ): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    const node = await this.database.as(actor, async (tx) =>
      nodeDetailViewOf(await findNode(tx, reference), actor),
    );
    if (node.state === 'down' || node.state === 'off') {
      throw new DrvsError(
        'StateConflict',
        msg`${node.name} is ${node.state}, only a node that is up can be drained`,
        {
          hint:
            node.state === 'down'
              ? 'When it is lost: drvs plan evacuate NODE, once it is fenced.'
              : 'Power it on first. If it is to stay off: drvs plan evacuate NODE.',
        },
      );
    }
    const isClosed = await this.database.system(async (tx) => {
      const closed = await cordon(tx, node.id, actorLabel(actor));
      await this.audit.append(tx, actor, 'node.drain', `node/${node.name}`, null, {
        remove,
        ...(allowUnprotected && { allowUnprotected }),
      });
      return closed;
    });
    try {
      return await this.#planned(
        actor,
        { kind: 'drain', node: node.id, remove, allowUnprotected },
        cause,
        options,
      );
    } catch (error) {
      // Nothing was begun: it takes work again, as before.
      if (isClosed) await this.database.system((tx) => uncordon(tx, node.id, actorLabel(actor)));
      throw error;
    }
  }

  /** Opens a node again, and by `mode` brings back what a drain moved off it. */
  async restore(
    actor: Actor,
    reference: string,
    mode: Extract<PlanRequest, { kind: 'restore' }>['mode'] = 'return',
    cause?: string,
  ): Promise<OperationView> {
    const operation = await this.#planned(actor, { kind: 'restore', node: reference, mode }, cause);
    await this.database.system((tx) =>
      this.audit.append(tx, actor, 'node.restore', operation.subject, null, {
        mode,
        operation: operation.id,
      }),
    );
    return operation;
  }

  /** Brings back the parked slices of a node that is open, and moves nothing else. */
  async unpark(actor: Actor, node: { id: string; name: string }): Promise<void> {
    const seen = await this.states.observe(actor);
    const wish: PlanWish = { kind: 'restore', nodeId: node.id, mode: 'stay', departures: [] };
    const planned = clusterPlan(seen, policyOf(await this.settings.kept()), wish, true);
    if (planned.steps.length === 0 || parkingStepsOf(planned.steps).length < planned.steps.length) return;
    const question: Question = { kind: 'restore', node, tenantId: null, request: {}, origin: 'automatic' };
    const { id } = await this.#keep(actor, question, seen, planned);
    await this.apply(actor, id).finally(() => this.discardUnapplied(id));
  }

  /** Opens a node again, at once; what left it stays where it is. */
  async open(actor: Actor, reference: string): Promise<NodeDetailView> {
    requirePermission(actor, 'node:write');
    const { id, name } = await this.database.as(actor, (tx) => findNode(tx, reference));
    return this.database.system(async (tx) => {
      if (await uncordon(tx, id, actorLabel(actor))) {
        await forgetDepartures(tx, id);
        await this.audit.append(tx, actor, 'node.restore', `node/${name}`, null, { mode: 'stay' });
      }
      return nodeDetailViewOf(await findNode(tx, id), actor);
    });
  }

  /** A plan made and carried out at once; made anew where the cluster changed in that moment. */
  #planned(
    actor: Actor,
    request: PlanRequest,
    cause?: string,
    options?: DrainOptions,
  ): Promise<OperationView> {
    const make = (): Promise<ClusterPlanView> =>
      this.make(actor, request, 'request', request.kind === 'drain', options);
    return this.#fresh(async () => this.apply(actor, (await make()).id, cause));
  }

  async #fresh(planAndApply: () => Promise<OperationView>): Promise<OperationView> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await planAndApply();
      } catch (error) {
        if (DrvsError.from(error).code !== 'StaleGeneration' || attempt >= PLANNED_ATTEMPTS) throw error;
      }
    }
  }

  async #wish(request: PlanRequest, node: { id: string } | null): Promise<PlanWish> {
    switch (request.kind) {
      case 'balance':
        return { kind: 'balance' };
      case 'reallocate':
        return { kind: 'reallocate', lendsCpu: !(await this.clusterSettings.get('lending.enabled')) };
      case 'consolidate':
        return { kind: 'consolidate', forecastCpuMilli: await this.forecast.peakExpected('consolidate') };
      case 'power':
        return {
          kind: 'power',
          forecastCpuMilli: await this.forecast.peakExpected('power'),
          waiting: await waitingSlices(this.database.unrestricted),
        };
      case 'drain':
        return {
          kind: 'drain',
          nodeId: node!.id,
          remove: request.remove,
          allowUnprotected: request.allowUnprotected,
        };
      case 'evacuate':
        return { kind: 'evacuate', nodeId: node!.id };
      case 'restore': {
        const departures = request.mode === 'return' ? await this.#departures(node!.id) : [];
        return { kind: 'restore', nodeId: node!.id, mode: request.mode, departures };
      }
    }
  }

  async #departures(nodeId: string): Promise<Departure[]> {
    const rows = await this.database.unrestricted.departure.findMany({
      where: { nodeId },
      orderBy: [{ leftAt: 'asc' }, { position: 'asc' }],
    });
    return rows.map(({ drvmId, toNodeId, guaranteed, ceiling, pids, merged }) => ({
      drvm: drvmId,
      from: nodeId,
      to: toNodeId,
      guaranteed: fromAmounts(Amounts.parse(guaranteed)),
      ceiling: fromAmounts(Amounts.parse(ceiling)),
      pids: z.array(z.int()).parse(pids),
      merges: merged,
    }));
  }

  async discardUnapplied(id: string): Promise<void> {
    await this.database.unrestricted.plan.deleteMany({ where: { id, appliedAt: null } });
  }

  async #keep(
    actor: Actor,
    { kind, node, tenantId, request, origin }: Question,
    seen: Observation,
    planned: PlannedCluster,
  ): Promise<ClusterPlanView> {
    const { snapshot, steps, gain, cost, rejected } = planned;
    const row = await this.database.as(actor, (tx) =>
      tx.plan.create({
        data: {
          kind,
          tenantId,
          drvmIds: seen.drvms.filter((drvm) => drvm.tenantId === tenantId).map(({ id }) => id),
          nodeId: node?.id,
          node: node?.name,
          snapshot,
          basis: basisOf(seen, planned, node),
          steps: steps as unknown as Prisma.InputJsonArray,
          gain,
          cost,
          rejected: rejected as unknown as Prisma.InputJsonArray,
          request,
          origin,
          requestedBy: actorLabel(actor),
        },
      }),
    );
    return planView(row);
  }

  async #find(actor: Actor, id: string): Promise<PlanRow> {
    requirePermission(actor, 'plan:read');
    const row = isId(id)
      ? await this.database.as(actor, (tx) => tx.plan.findUnique({ where: { id }, include: WITH_STATE }))
      : null;
    if (!row) throw notFound(id);
    return row;
  }
}

const isPlannerKind = (kind: string): kind is PlannerKind =>
  (PLANNER_KINDS as readonly string[]).includes(kind);

/** Anything but moving processes within a DRVM is the supra-administrator's. */
const needsWholeCluster = ({ steps }: ClusterPlanView): boolean =>
  steps.some(({ action }) => action !== 'migrate-process');

/** What others have is reckoned with, and keeps its name. */
const withoutNamesOfOthers = (seen: Observation, tenantId: string): Observation => ({
  ...seen,
  drvms: seen.drvms.map((drvm) =>
    drvm.tenantId === tenantId ? drvm : { ...drvm, name: 'a DRVM of another department' },
  ),
});

/** Of all that was seen, what the steps count on. */
function basisOf(seen: Observation, { steps }: PlannedCluster, node: { id: string } | null): Basis {
  const all = generationsOf(seen);
  const idOf = new Map(seen.nodes.map(({ id, name }) => [name, id]));
  const terms = new Map<string, string>(
    seen.nodes.flatMap(({ slices }) =>
      slices.map((slice) => [`${slice.drvmId}@${slice.nodeId}`, termsOf(slice)] as const),
    ),
  );
  const nodes = new Set(node === null ? [] : [node.id]);
  const drvms = new Set<string>();
  const slices = new Map<string, string | null>();
  const note = (drvmId: string, nodeId: string): void => {
    const key = `${drvmId}@${nodeId}`;
    slices.set(key, terms.get(key) ?? null);
  };
  for (const step of steps) {
    if ('drvmId' in step) drvms.add(step.drvmId);
    if ('nodeId' in step) nodes.add(step.nodeId);
    if ('from' in step) for (const name of [step.from, step.to]) nodes.add(idOf.get(name) ?? '');
    if ('fromId' in step) for (const id of [step.fromId, step.toId]) note(step.drvmId, id);
    if (step.action === 'resize-slice') note(step.drvmId, step.nodeId);
  }
  const only = (generations: Record<string, number>, ids: Set<string>) =>
    Object.fromEntries(Object.entries(generations).filter(([id]) => ids.has(id)));
  return { nodes: only(all.nodes, nodes), drvms: only(all.drvms, drvms), slices: Object.fromEntries(slices) };
}

const termsOf = (slice: ResourceAmounts): string =>
  [slice.cpuMilli, slice.memoryMiB, slice.diskGiB, slice.networkMbps].join('/');

async function requireFresh(tx: Transaction, row: Plan): Promise<void> {
  const again =
    row.kind === 'undo'
      ? 'Plan again: drvs plan undo ID'
      : `Plan again: drvs plan ${row.kind}${row.node === null ? '' : ` ${row.node}`}`;
  if (row.appliedAt !== null) {
    throw new DrvsError('StateConflict', 'The plan has been carried out already', {
      hint: row.operationId === null ? again : msg`See \`drvs op show ${row.operationId}\`. ${again}`,
      details: { operation: row.operationId },
    });
  }
  const ageMs = Date.now() - row.createdAt.getTime();
  // A plan from the future was made before the clock was put back: how old it is, nobody knows.
  if (ageMs > PLAN_GOOD_FOR_MS || ageMs < -PLAN_GOOD_FOR_MS) {
    const minutes = Math.floor(Math.abs(ageMs) / 60_000);
    throw new DrvsError(
      'StaleGeneration',
      ageMs > 0
        ? msg`The plan was made ${minutes} minutes ago; plans expire after 10 minutes`
        : msg`The plan is dated ${minutes} minutes in the future: the clock was set back, so its age is unknown`,
      { hint: again },
    );
  }
  const basis = Basis.parse(row.basis);
  const where = (generations: Record<string, number>) => ({
    where: { id: { in: Object.keys(generations) } },
  });
  const select = { id: true, name: true, generation: true } as const;
  const [nodes, drvms] = [
    await tx.node.findMany({ ...where(basis.nodes), select }),
    await tx.drvm.findMany({ ...where(basis.drvms), select }),
  ];
  const changed = [
    ...nodes.filter(({ id, generation }) => generation !== basis.nodes[id]).map(({ name }) => name),
    ...drvms.filter(({ id, generation }) => generation !== basis.drvms[id]).map(({ name }) => name),
    ...(await changedSlices(tx, basis)),
  ];
  const gone =
    Object.keys(basis.nodes).length - nodes.length + Object.keys(basis.drvms).length - drvms.length;
  if (changed.length === 0 && gone === 0) return;
  const what = [...changed.map((name) => `${name} has changed`), ...(gone > 0 ? [`${gone} removed`] : [])];
  throw new DrvsError('StaleGeneration', msg`Since the plan was made: ${what.join(', ')}`, {
    hint: again,
    details: { changed, removed: gone },
  });
}

async function changedSlices(tx: Transaction, { slices, drvms }: Basis): Promise<string[]> {
  if (Object.keys(slices).length === 0) return [];
  const rows = await tx.slice.findMany({
    where: { drvmId: { in: Object.keys(drvms) } },
    include: { drvm: { select: { name: true } }, node: { select: { name: true } } },
  });
  const now = new Map<string, (typeof rows)[number]>(rows.map((row) => [`${row.drvmId}@${row.nodeId}`, row]));
  return Object.entries(slices).flatMap(([key, terms]) => {
    const row = now.get(key);
    if ((row ? termsOf(row) : null) === terms) return [];
    return [row ? `${row.drvm.name}@${row.node.name}` : 'a slice'];
  });
}

/** @throws DrvsError OperationUnderWay when a plan under way, or a change of a DRVM, touches what this one counts on */
async function requireUnclaimed(tx: Transaction, plan: ClusterPlanView): Promise<void> {
  const own = claimsOf(plan.steps, plan.node);
  const open = await tx.operation.findMany({
    where: { state: { in: ['queued', 'running'] }, kind: 'plan.apply' },
    select: { id: true, subject: true, params: true },
    orderBy: { id: 'asc' },
  });
  for (const { id, subject, params } of open) {
    const work = PlanWork.safeParse(params);
    if (!work.success) continue;
    const clash = clashOf(own, claimsOf(work.data.work, work.data.node));
    if (clash === null) continue;
    const what =
      'node' in clash
        ? clash.node
        : (plan.steps.flatMap((step) =>
            'drvmId' in step && step.drvmId === clash.drvmId ? [step.drvm] : [],
          )[0] ?? clash.drvmId);
    throw new DrvsError(
      'OperationUnderWay',
      msg`another plan that touches ${what} is being carried out (${subject})`,
      {
        hint: msg`Wait for it (\`drvs op wait ${id}\`) or stop it (\`drvs op cancel ${id}\`), then plan again.`,
        details: { operation: id, ...clash },
      },
    );
  }
  const change = await tx.operation.findFirst({
    where: {
      state: { in: ['queued', 'running'] },
      kind: { startsWith: 'drvm.' },
      drvmId: { in: [...own.drvms] },
    },
    select: { id: true, kind: true, subject: true },
  });
  if (!change) return;
  throw new DrvsError('OperationUnderWay', msg`${change.kind} of ${change.subject} is in progress`, {
    hint: msg`Wait for it (\`drvs op wait ${change.id}\`), then plan again.`,
    details: { operation: change.id },
  });
}

function planView(row: PlanRow): ClusterPlanView {
  const { id, kind, node, snapshot, steps, gain, cost, rejected, requestedBy, createdAt, operationId } = row;
  return ClusterPlanView.parse({
    id,
    kind,
    node,
    snapshot,
    steps,
    gain,
    cost,
    rejected,
    origin: row.origin,
    requestedBy,
    createdAt: createdAt.toISOString(),
    expiresAt: new Date(createdAt.getTime() + PLAN_GOOD_FOR_MS).toISOString(),
    operation: operationId,
    operationState: row.operation?.state,
  });
}

const notFound = (id: string): DrvsError =>
  new DrvsError('NotFound', msg`There is no plan ${id.slice(0, 64)}`, { hint: 'See `drvs plan list`.' });
