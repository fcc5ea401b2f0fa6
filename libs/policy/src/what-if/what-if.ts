import { DrvsError, msg, type ResourceAmounts, type WhatIfView } from '@drvs/contracts';
import { planBalance } from '../balance/balance.js';
import { planConsolidation } from '../consolidate/consolidate.js';
import { planDrain } from '../drain/drain.js';
import { placeDrvm } from '../placement/placement.js';
import type { NodeSnapshot, PlacementRequest } from '../placement/placement-request.js';
import { ClusterState } from '../plan/cluster-state.js';
import type { Plan, PlanStep } from '../plan/plan.js';
import type { PlannerPolicy } from '../planner-policy.js';
import { addAmounts, capacityOf, mapAmounts, physicalCpuOf, subtractAmounts } from '../snapshot/amounts.js';
import { bareDrvm } from '../snapshot/bare-records.js';
import type { ClusterSnapshot, NodeRecord, SliceRecord } from '../snapshot/cluster-snapshot.js';

/** What is supposed; ids are those of the snapshot, or new. */
export interface Supposition {
  /** All processes want so many times the CPU that they want now. */
  load: number;
  removeDrvms: readonly string[];
  addNodes: readonly { id: string; name: string; like: string }[];
  removeNodes: readonly string[];
  addDrvms: readonly SupposedDrvm[];
  /** What the planners may do afterwards. */
  planner: 'none' | 'balance' | 'consolidate';
}

export interface SupposedDrvm {
  id: string;
  name: string;
  tenant: string;
  request: PlacementRequest;
  /** Of what it is given, the part that it uses. */
  use: number;
}

export interface Supposed {
  /** As it would be. */
  snapshot: ClusterSnapshot;
  /** What would be done, in order; of nodes and DRVMs that need not be there yet. */
  steps: PlanStep[];
  /** What would not be possible, and what would be lost. */
  violations: WhatIfView['violations'];
}

/**
 * The cluster as it would be: a copy of it is changed as supposed, with the planners that also work on the real one, each
 * on what the one before has left. Nothing is waited for: a load is taken to be what it is for good, so that marks, hold
 * times and what moved lately stop no planner.
 * @throws DrvsError NotFound for a node that is not in the snapshot, InvalidInput for a DRVM that no cluster could hold
 */
export function suppose(now: ClusterSnapshot, policy: PlannerPolicy, supposition: Supposition): Supposed {
  const violations: Supposed['violations'] = [];
  const steps: PlanStep[] = [];
  let snapshot = settled(loaded(without(now, supposition.removeDrvms), supposition.load), policy);

  const carryOut = (plan: Plan): Plan => {
    const state = new ClusterState(snapshot);
    for (const step of plan.steps) state.apply(step);
    steps.push(...plan.steps);
    snapshot = settled(state.snapshot(), policy);
    return plan;
  };
  const input = () => ({ snapshot, policy, seed: SEED });

  snapshot = {
    ...snapshot,
    nodes: [...snapshot.nodes, ...supposition.addNodes.map((node) => copyOf(nodeOf(now, node.like), node))],
  };
  // All of them are closed first: what leaves one does not go to another that leaves as well.
  const leaving = new Set(supposition.removeNodes.map((id) => nodeOf(now, id).id));
  snapshot = {
    ...snapshot,
    nodes: snapshot.nodes.map((node) => (leaving.has(node.id) ? { ...node, isCordoned: true } : node)),
  };
  for (const id of leaving) {
    const { state, name } = nodeOf(snapshot, id);
    const rejected = state === 'up' ? carryOut(planDrain(input(), id)).rejected : [];
    for (const { drvmId } of snapshot.slices.filter(({ nodeId }) => nodeId === id)) {
      const drvm = snapshot.drvms.find((each) => each.id === drvmId)?.name ?? drvmId;
      const what = `${drvm}@${name}`;
      const why = rejected.find((each) => each.what === what)?.reason ?? `${name} is ${state}`;
      violations.push({
        what,
        rule: 'would-be-lost',
        reason: `${drvm} would lose its slice on ${name}: ${why}`,
      });
    }
    snapshot = withoutNode(snapshot, id);
  }
  for (const drvm of supposition.addDrvms) {
    try {
      snapshot = placed(snapshot, drvm);
    } catch (error) {
      if (!(error instanceof DrvsError) || error.code !== 'InsufficientResources') throw error;
      violations.push({
        what: drvm.name,
        rule: 'no-place',
        reason: `${drvm.name} could not be placed: ${error.message}`,
      });
    }
  }
  if (supposition.planner === 'balance') carryOut(planBalance(input()));
  if (supposition.planner === 'consolidate')
    carryOut(planConsolidation({ ...input(), forecastCpuMilli: null }));

  for (const node of snapshot.nodes) {
    const capacity = physicalCpuOf(node);
    const wanted = wantedOf(snapshot, node);
    if (node.state === 'up' && wanted > capacity)
      violations.push({
        what: node.name,
        rule: 'too-much-wanted',
        reason: `demand would be ${wanted / 1000} vCPU on ${node.name}, which has ${capacity / 1000}`,
      });
  }
  return { snapshot, steps, violations };
}

/** Between equals the planners decide by this. */
const SEED = 1;

function nodeOf({ nodes }: ClusterSnapshot, id: string): NodeRecord {
  const node = nodes.find((each) => each.id === id);
  if (node) return node;
  throw new DrvsError('NotFound', msg`there is no node ${id}`, { field: 'nodes' });
}

/** Nothing has moved lately, and every node has been as hot or as cold as it is for long. */
function settled(snapshot: ClusterSnapshot, policy: PlannerPolicy): ClusterSnapshot {
  return {
    ...snapshot,
    movesLastHour: 0,
    nodes: snapshot.nodes.map((node) => {
      const utilisation = wantedOf(snapshot, node) / Math.max(1, physicalCpuOf(node));
      return {
        ...node,
        hotSinceMs: utilisation > policy.hotUtilisation ? 0 : null,
        coldSinceMs: utilisation < policy.coldUtilisation ? 0 : null,
      };
    }),
    slices: snapshot.slices.map((slice) => ({ ...slice, idleSinceMs: 0, movedAtMs: null })),
    processes: snapshot.processes.map((process) => ({ ...process, movedAtMs: null })),
  };
}

/** CPU that is wanted of a node, within the ceilings. */
function wantedOf({ slices }: ClusterSnapshot, { id }: NodeRecord): number {
  let cpuMilli = 0;
  for (const { nodeId, wanted, ceiling } of slices)
    if (nodeId === id) cpuMilli += Math.min(wanted.cpuMilli, ceiling.cpuMilli);
  return cpuMilli;
}

function without(snapshot: ClusterSnapshot, drvms: readonly string[]): ClusterSnapshot {
  const gone = new Set(drvms);
  return {
    ...snapshot,
    drvms: snapshot.drvms.filter(({ id }) => !gone.has(id)),
    slices: snapshot.slices.filter(({ drvmId }) => !gone.has(drvmId)),
    processes: snapshot.processes.filter(({ drvmId }) => !gone.has(drvmId)),
  };
}

function withoutNode(snapshot: ClusterSnapshot, id: string): ClusterSnapshot {
  return {
    ...snapshot,
    nodes: snapshot.nodes.filter((node) => node.id !== id),
    slices: snapshot.slices.filter(({ nodeId }) => nodeId !== id),
    processes: snapshot.processes.filter(({ nodeId }) => nodeId !== id),
  };
}

/** A slice uses no more CPU than it may have; what it wants is not bound by that. */
function loaded(snapshot: ClusterSnapshot, factor: number): ClusterSnapshot {
  if (factor === 1) return snapshot;
  const times = (cpuMilli: number): number => Math.round(cpuMilli * factor);
  return {
    ...snapshot,
    slices: snapshot.slices.map((slice) => {
      const cpuMilli = times(slice.wanted.cpuMilli);
      return {
        ...slice,
        wanted: { ...slice.wanted, cpuMilli },
        used: { ...slice.used, cpuMilli: Math.min(cpuMilli, slice.held.cpuMilli) },
      };
    }),
    processes: snapshot.processes.map((process) => ({ ...process, cpuMilli: times(process.cpuMilli) })),
  };
}

const copyOf = (like: NodeRecord, { id, name }: { id: string; name: string }): NodeRecord => ({
  ...like,
  id,
  name,
  state: 'up',
  isCordoned: false,
  isFenced: false,
  domain: id,
  traits: like.traits.filter((trait) => !trait.startsWith('holds:')),
});

function placed(
  snapshot: ClusterSnapshot,
  { id, name, tenant, request, use }: SupposedDrvm,
): ClusterSnapshot {
  const { slices } = placeDrvm(request, offers(snapshot));
  const drvm = { ...bareDrvm(id, tenant), name, isExclusive: request.exclusive, replicas: request.replicas };
  return {
    ...snapshot,
    drvms: [...snapshot.drvms, drvm],
    slices: [
      ...snapshot.slices,
      ...slices.map(({ nodeId, amounts, ceiling = amounts }): SliceRecord => {
        const used = mapAmounts((name) => Math.round(amounts[name] * use));
        return {
          drvmId: id,
          nodeId,
          guaranteed: amounts,
          ceiling,
          held: amounts,
          used,
          wanted: used,
          idleSinceMs: 0,
          movedAtMs: null,
        };
      }),
    ],
  };
}

const NO_STEP: ResourceAmounts = mapAmounts(() => 1);

/** What nodes could still give, as placement reads it. */
function offers({ nodes, drvms, slices }: ClusterSnapshot): NodeSnapshot[] {
  const exclusive = new Set(drvms.filter(({ isExclusive }) => isExclusive).map(({ id }) => id));
  return nodes.map((node) => {
    const own = slices.filter(({ nodeId }) => nodeId === node.id);
    const capacity = capacityOf(node);
    const given = own.reduce(
      (sum, { guaranteed }) => addAmounts(sum, guaranteed),
      mapAmounts(() => 0),
    );
    const isOpen = node.state === 'up' && !node.isCordoned;
    return {
      id: node.id,
      name: node.name,
      state: isOpen ? 'up' : node.state === 'up' ? 'draining' : 'off',
      free: subtractAmounts(capacity, given),
      capacity,
      step: NO_STEP,
      slices: own.length,
      isExclusive: own.some(({ drvmId }) => exclusive.has(drvmId)),
      traits: node.traits,
      taints: node.taints,
      rack: node.domain === node.id ? null : node.domain,
      drvmIds: own.map(({ drvmId }) => drvmId),
    };
  });
}
