import {
  type Amounts,
  type ClusterPlanStep,
  type ClusterPlanView,
  describeOutage,
  type Outage,
  type PlanOutcome,
  type PlanRejectionView,
} from '@drvs/contracts';
import { formatBytes, formatCpu, formatMiB } from '../quantities.js';
import { renderSection, renderTable } from './table.js';

/** Plans and what came of them, for people. */
export function renderPlan(plan: ClusterPlanView): string {
  const { steps, gain, cost, rejected } = plan;
  const what = plan.node === null ? plan.kind : `${plan.kind} ${plan.node}`;
  const done =
    steps.length === 0
      ? `${what}: nothing to do\n`
      : `${what}: ${steps.length} step${steps.length === 1 ? '' : 's'}\n\n${renderTable(
          ['STEP', 'WHAT', 'WHERE', 'CPU', 'SIZE', 'REASON'],
          steps.map(describe),
        )}\nGain: ${gain.summary}\nCost: ${cost.summary}\n${renderOutages(steps)}`;
  return done + renderRejected('NOT DONE', rejected);
}

export const renderOutages = (steps: readonly { outages?: Outage[] }[]): string =>
  steps
    .flatMap(({ outages = [] }) => outages.map((outage) => `Outage: ${describeOutage(outage)}\n`))
    .join('');

function describe(step: ClusterPlanStep): string[] {
  const { reason } = step;
  switch (step.action) {
    case 'cordon':
    case 'uncordon':
      return [step.action, step.node, '-', '-', '-', reason];
    case 'remove-node':
      return ['remove', step.node, '-', '-', '-', reason];
    case 'power-off':
    case 'power-on': {
      const on = step.action === 'power-on';
      return [
        on ? 'switch on' : 'switch off',
        step.node,
        '-',
        '-',
        `${on ? '+' : '-'}${step.watts} W`,
        reason,
      ];
    }
    case 'migrate-process': {
      const { drvm, pid, command, from, to, cpu, bytes } = step;
      const what = `${drvm}/${pid} ${command}`.slice(0, 40);
      return ['move', what, `${from} -> ${to}`, formatCpu(cpu), formatBytes(bytes), reason];
    }
    case 'move-slice':
    case 'rebuild-slice': {
      const { drvm, from, to, guaranteed, pids, isPart, bytes } = step;
      const verb = step.action === 'rebuild-slice' ? 'rebuild' : isPart ? 'move part' : 'move slice';
      const inside = pids.length === 0 ? '' : `, ${pids.length} process${pids.length === 1 ? '' : 'es'}`;
      const what = `${drvm} (${formatMiB(guaranteed.memoryMiB)}${inside})`;
      return [verb, what, `${from} -> ${to}`, formatCpu(guaranteed.cpu), formatBytes(bytes), reason];
    }
    case 'resize-slice': {
      const { drvm, node, before, after } = step;
      return [
        step.parking ?? 'limit',
        drvm,
        node,
        `${formatCpu(before.cpu)} -> ${formatCpu(after.cpu)}`,
        difference(before, after),
        reason,
      ];
    }
  }
}

function difference(before: Amounts, after: Amounts): string {
  const mib = after.memoryMiB - before.memoryMiB;
  return mib === 0 ? '-' : `${mib > 0 ? '+' : '-'}${formatMiB(Math.abs(mib))}`;
}

function renderRejected(title: string, rejected: readonly PlanRejectionView[]): string {
  const hasAdvice = rejected.some(({ advice }) => advice !== undefined);
  return renderSection('', rejected, {
    [title]: 'what',
    REASON: 'reason',
    ...(hasAdvice && { 'WHAT TO CHANGE': 'advice' }),
  });
}

export function renderMoves(outcome: PlanOutcome): string {
  const { moved, slices, resized, nodes, skipped, notDone, parked = [] } = outcome;
  const lines = [
    ...slices.map(({ drvm, from, to, processes, bytes, pauseMs, home }) => {
      const inside = `${processes} process${processes === 1 ? '' : 'es'}`;
      return `${drvm} moved from ${from} to ${to}: ${inside}, ${formatBytes(bytes)}, longest pause ${pauseMs.toFixed(1)} ms${home ? ', including the primary' : ''}`;
    }),
    ...moved.map(
      ({ drvm, pid, from, to, bytes, pauseMs }) =>
        `${drvm}/${pid} moved from ${from} to ${to}: ${formatBytes(bytes)}, downtime ${pauseMs.toFixed(1)} ms`,
    ),
    ...resized.map(
      ({ drvm, node, before, after }) =>
        `${drvm} now has ${formatCpu(after.cpu)} vCPU and ${formatMiB(after.memoryMiB)} on ${node} (${formatCpu(before.cpu)} and ${formatMiB(before.memoryMiB)} before)`,
    ),
    ...parked.flatMap(describeParked),
    ...nodes.flatMap(({ node, change }) =>
      change === 'closed' || change === 'opened' ? [] : [`${node} is ${change}`],
    ),
    ...skipped.map(({ step, reason }) => `not needed: ${step}: ${reason}`),
    ...notDone.map(({ step, reason }) => `not done: ${step}: ${reason}`),
  ];
  return lines.length === 0
    ? 'nothing moved\n'
    : lines.map((line) => `${line}\n`).join('') + renderOutages([outcome]);
}

function describeParked({
  drvm,
  node,
  action,
  isDone,
  movedTasks,
  savedJobs,
}: NonNullable<PlanOutcome['parked']>[number]): string[] {
  const parked = `the slice of ${drvm} on ${node} is parked until the node is restored`;
  const outcome = {
    park: parked,
    save: parked,
    suspend: `${drvm} is suspended until ${node} is restored`,
    'keep-stopped': `${drvm} stays stopped until ${node} is restored`,
    unpark: `${drvm} has its slice on ${node} again`,
  }[action];
  return [
    movedTasks > 0 &&
      `${drvm}: ${movedTasks} ${movedTasks === 1 ? 'task' : 'tasks'} moved to its other slices`,
    savedJobs.length > 0 &&
      `${drvm}: saved ${savedJobs.length === 1 ? 'job' : 'jobs'} ${savedJobs.join(', ')}`,
    isDone && outcome,
  ].filter((line) => line !== false);
}

/** Of a drain: what has moved, and what stays. */
export function renderDrained(outcome: PlanOutcome): string {
  const { node, stays } = outcome;
  return `${node} is cordoned\n${renderMoves(outcome)}${renderRejected('STAYS', stays)}`;
}

/** Of a restore: what came back, and what stays where it went. */
export function renderRestored(outcome: PlanOutcome): string {
  const { node, slices, moved, skipped, notDone, stays, parked = [] } = outcome;
  const isQuiet = slices.length + moved.length + skipped.length + notDone.length + parked.length === 0;
  return (
    `${node} is up and accepts new programs and DRVMs\n${isQuiet ? '' : renderMoves(outcome)}` +
    renderRejected('NOT RETURNED', stays)
  );
}
