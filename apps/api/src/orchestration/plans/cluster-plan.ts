import {
  type ClusterPlanStep,
  type ClusterPlanView,
  msg,
  type Outage,
  type PlanRejectionView,
  RESOURCE_CLASSES,
  type ResourceAmounts,
  textFields,
} from '@drvs/contracts';
import {
  adviceFor,
  type Departure,
  type DrainMeasures,
  type PhaseLimits,
  type Plan,
  type PlanInput,
  type PlannerPolicy,
  type PlanStep,
  phasesOfSteps,
  planBalance,
  planConsolidation,
  planDrain,
  planEvacuation,
  planMending,
  planReallocation,
  planRestore,
  planUndo,
  planWake,
  type RestoreMode,
} from '@drvs/policy';
import { outagesOfLeaving, portOutages } from '../../cluster/slices/outages.js';
import { chargedOf, fromAmounts, sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { liveSnapshot } from './live-snapshot.js';
import type { Observation } from './live-state.service.js';
import { publicParkingStep, type WorkStep, workStepOf } from './parking-steps.js';

/** Between equals the planners decide by this. */
const SEED = 1;
/** What one node takes part in at once: each slice that moves holds its room on both nodes meanwhile. */
const LIMITS: PhaseLimits = { slicesPerNode: 2, processesPerNode: 8 };

export type PlannedCluster = Pick<ClusterPlanView, 'snapshot' | 'steps' | 'gain' | 'cost' | 'rejected'>;

/** What is planned, with all that the planners need besides the cluster itself. */
export type PlanWish =
  | { kind: 'balance' }
  | { kind: 'mend'; drvmId: string }
  | { kind: 'reallocate'; lendsCpu: boolean }
  | { kind: 'consolidate'; forecastCpuMilli: number | null }
  | { kind: 'power'; forecastCpuMilli: number | null; waiting: ResourceAmounts[][] }
  | ({ kind: 'drain'; nodeId: string; remove: boolean; allowUnprotected?: boolean } & DrainMeasures)
  | { kind: 'restore'; nodeId: string; mode: RestoreMode; departures: Departure[] }
  | { kind: 'evacuate'; nodeId: string }
  | { kind: 'undo'; done: ClusterPlanStep[] };

/**
 * A plan of the running cluster. What the planners would do besides, and what cannot be judged, is among the rejected,
 * each with its reason.
 * @param seesAll whether moves of slices are any business of whoever asks; a department moves processes within its DRVMs
 * @throws DrvsError NotFound, or StateConflict when the node that it is about is in no state for it
 */
export function clusterPlan(
  seen: Observation,
  policy: PlannerPolicy,
  wish: PlanWish,
  seesAll: boolean,
): PlannedCluster {
  const snapshot = liveSnapshot(seen);
  const input: PlanInput = { snapshot, policy, seed: SEED };
  const plan = planFor(input, wish, seen, seesAll);
  const phases = phasesOfSteps(snapshot, plan.steps, LIMITS);
  const steps = plan.steps.map(
    (step, place): ClusterPlanStep => ({
      ...stepOf(seen, step, plan.steps.slice(0, place)),
      phase: phases[place]!,
    }),
  );
  const node =
    wish.kind === 'drain' && wish.remove ? seen.nodes.find(({ id }) => id === wish.nodeId) : undefined;
  if (node) {
    steps.push({
      action: 'remove-node',
      node: node.name,
      nodeId: node.id,
      reason: `${node.name} is to be removed permanently once it is empty`,
      phase: Math.max(-1, ...phases) + 1,
    });
  }
  const { gain, cost } = plan;
  return {
    snapshot: plan.snapshot,
    steps: steps.map((step) => {
      const outages = outagesOf(seen, step);
      return outages.length === 0 ? step : { ...step, outages };
    }),
    gain: {
      strainBefore: rounded(gain.strainBefore),
      strainAfter: rounded(gain.strainAfter),
      wattsBefore: rounded(gain.wattsBefore),
      wattsAfter: rounded(gain.wattsAfter),
      nodesOnBefore: gain.nodesOnBefore,
      nodesOnAfter: gain.nodesOnAfter,
      unmetCpuBefore: gain.unmetCpuMilliBefore / 1_000,
      unmetCpuAfter: gain.unmetCpuMilliAfter / 1_000,
      summary: gain.summary,
    },
    cost,
    rejected: [
      ...plan.rejected.map(rejectionOf),
      ...[...seen.silent].map(([id, why]) => ({
        what: nameOf(seen.drvms, id),
        ...textFields('reason', msg`its processes are not known: ${why}`),
        rule: 'busy',
        when: 'not-now' as const,
      })),
    ],
  };
}

function planFor(input: PlanInput, wish: PlanWish, seen: Observation, seesAll: boolean): Plan {
  switch (wish.kind) {
    case 'balance':
      return planBalance(input, { slices: seesAll });
    case 'mend':
      return planMending(input, wish.drvmId);
    case 'reallocate':
      return planReallocation(input, wish.lendsCpu);
    case 'consolidate':
      return planConsolidation({ ...input, forecastCpuMilli: wish.forecastCpuMilli });
    case 'power':
      return planWake({ ...input, forecastCpuMilli: wish.forecastCpuMilli, waiting: wish.waiting });
    case 'drain':
      return planDrain(input, wish.nodeId, { ...wish, parking: wish.remove ? undefined : wish });
    case 'restore':
      return planRestore(input, wish.nodeId, wish.departures, wish.mode);
    case 'evacuate':
      return planEvacuation(input, wish.nodeId);
    case 'undo':
      return planUndo(
        input,
        wish.done.flatMap((step) => policyStepOf(seen, workStepOf(step))),
      );
  }
}

function outagesOf({ drvms }: Observation, step: ClusterPlanStep): Outage[] {
  if (step.action === 'remove-node')
    return drvms.flatMap((drvm) => portOutages('port.deleted', drvm, { id: step.nodeId, name: step.node }));
  if (!('fromId' in step) || step.isPart) return [];
  const drvm = drvms.find(({ id }) => id === step.drvmId);
  return drvm ? outagesOfLeaving(drvm, { id: step.fromId, name: step.from }) : [];
}

function rejectionOf({ what, reason, reasonText, rule, when }: Plan['rejected'][number]): PlanRejectionView {
  const advice = adviceFor(rule);
  return { what, reason, reasonText, rule, when, ...(advice === null ? {} : { advice }) };
}

function stepOf(seen: Observation, step: PlanStep, earlier: readonly PlanStep[]): ClusterPlanStep {
  const { reason, why } = step;
  switch (step.action) {
    case 'park-slice':
    case 'unpark-slice':
      return publicParkingStep(seen, step);
    case 'cordon':
    case 'uncordon':
      return { action: step.action, node: nameOf(seen.nodes, step.node), nodeId: step.node, reason, why };
    case 'power-off':
    case 'power-on': {
      const { action, watts, seconds } = step;
      return { action, node: nameOf(seen.nodes, step.node), nodeId: step.node, watts, seconds, reason, why };
    }
    case 'migrate-process': {
      const { action, drvm, pid, bytes, pauseMs } = step;
      const process = seen.processes.get(drvm)?.find((candidate) => candidate.pid === pid);
      return {
        action,
        drvm: nameOf(seen.drvms, drvm),
        drvmId: drvm,
        pid,
        command: process?.command ?? '',
        from: nameOf(seen.nodes, step.from),
        to: nameOf(seen.nodes, step.to),
        cpu: (process?.cpuMilli ?? 0) / 1000,
        bytes,
        pauseMs,
        reason,
        why,
      };
    }
    case 'move-slice':
    case 'rebuild-slice': {
      const { action, drvm, from, to, pids, merges, bytes, pauseMs, seconds } = step;
      const slice = seen.nodes.find(({ id }) => id === from)?.slices.find(({ drvmId }) => drvmId === drvm);
      // The last of several parts is all that is left of the slice.
      const parts = [...earlier, step].flatMap((other) =>
        'guaranteed' in other && other.drvm === drvm && other.from === from ? [other.guaranteed] : [],
      );
      const isWhole =
        slice !== undefined &&
        RESOURCE_CLASSES.every((name) => chargedOf(slice)[name] === sumAmounts(parts)[name]);
      return {
        action,
        drvm: nameOf(seen.drvms, drvm),
        drvmId: drvm,
        from: nameOf(seen.nodes, from),
        fromId: from,
        to: nameOf(seen.nodes, to),
        toId: to,
        guaranteed: toAmounts(step.guaranteed),
        ceiling: toAmounts(step.ceiling),
        held: toAmounts(step.held),
        pids,
        merges,
        isPart: !isWhole,
        isHome: isWhole && slice.index === seen.drvms.find(({ id }) => id === drvm)?.homeIndex,
        bytes,
        pauseMs,
        seconds,
        reason,
        why,
      };
    }
    case 'resize-slice':
      return {
        action: step.action,
        drvm: nameOf(seen.drvms, step.drvm),
        drvmId: step.drvm,
        node: nameOf(seen.nodes, step.node),
        nodeId: step.node,
        before: toAmounts(step.before),
        after: toAmounts(step.after),
        reason,
        why,
      };
  }
}

/** A step that was carried out, as the planners know it; none where its nodes are gone. */
function policyStepOf(seen: Observation, step: WorkStep): PlanStep[] {
  const cause = { reason: step.reason, why: { code: 'taken-back' as const, data: {} } };
  switch (step.action) {
    case 'cordon':
    case 'uncordon':
      return [{ action: step.action, node: step.nodeId, ...cause }];
    case 'power-off':
    case 'power-on':
      return [{ action: step.action, node: step.nodeId, watts: step.watts, seconds: step.seconds, ...cause }];
    case 'migrate-process': {
      const [from, to] = [step.from, step.to].map(
        (name) => seen.nodes.find((node) => node.name === name)?.id,
      );
      if (from === undefined || to === undefined) return [];
      const { action, drvmId: drvm, pid, bytes, pauseMs } = step;
      return [{ action, drvm, pid, from, to, bytes, pauseMs, seconds: 0, ...cause }];
    }
    case 'move-slice':
    case 'rebuild-slice': {
      const { action, drvmId: drvm, fromId: from, toId: to, pids, merges, bytes, pauseMs, seconds } = step;
      const terms = {
        guaranteed: fromAmounts(step.guaranteed),
        ceiling: fromAmounts(step.ceiling),
        held: fromAmounts(step.held),
      };
      const cost = { bytes, pauseMs, seconds };
      // What went as a part comes back as one.
      return [{ action, drvm, from, to, ...terms, pids, merges: merges || step.isPart, ...cost, ...cause }];
    }
    case 'resize-slice': {
      const { action, drvmId: drvm, nodeId: node, before, after } = step;
      return [{ action, drvm, node, before: fromAmounts(before), after: fromAmounts(after), ...cause }];
    }
    // A parked slice comes back when its node is uncordoned.
    case 'parking':
    case 'remove-node':
      return [];
  }
}

const nameOf = (rows: readonly { id: string; name: string }[], id: string): string =>
  rows.find((row) => row.id === id)?.name ?? id;

const rounded = (value: number): number => Math.round(value * 1000) / 1000;
