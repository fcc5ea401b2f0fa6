import {
  type Amounts,
  type ClusterPlanStep,
  joinMessages,
  MigrationResult,
  msg,
  type PlanOutcome,
  reviveMessage,
  textFields,
} from '@drvs/contracts';
import { adviceFor, wordsFor } from '@drvs/policy';
import { z } from 'zod';
import type { OperationStep } from '../../gen/client.js';
import { type ParkingStep, workStepOf } from './parking-steps.js';
import { ParkingOutput } from './plan-parking.js';
import { MovedSlice } from './plan-slices.js';
import type { PlanWork } from './plan-work.js';

/** What a move of a process leaves behind. With `drvmId` and `pid` the next plan knows what has moved lately. */
export const MovedProcess = MigrationResult.extend({ drvm: z.string(), drvmId: z.string() });
const Resized = z.object({
  resized: z.object({
    drvm: z.string(),
    node: z.string(),
    before: z.custom<Amounts>(),
    after: z.custom<Amounts>(),
  }),
});

const CHANGES: Partial<Record<ClusterPlanStep['action'], PlanOutcome['nodes'][number]['change']>> = {
  cordon: 'closed',
  uncordon: 'opened',
  'power-off': 'off',
  'power-on': 'on',
  'remove-node': 'removed',
};

/** What became of each step of a plan, from what the steps of its operation left behind. */
export function outcomeOf(
  { plan, kind, node, work, rejected }: PlanWork,
  rows: readonly Pick<OperationStep, 'position' | 'name' | 'state' | 'error' | 'errorText' | 'output'>[],
): PlanOutcome {
  const outcome: PlanOutcome = {
    plan,
    kind,
    node,
    moved: [],
    slices: [],
    resized: [],
    nodes: [],
    skipped: [],
    notDone: [],
    stays: [...rejected],
  };
  for (const { position, name, state, error, errorText, output } of rows) {
    const step = work[position] && workStepOf(work[position]);
    if (!step) continue;
    if (state === 'skipped') outcome.skipped.push({ step: name, reason: error ?? '' });
    else if (state !== 'succeeded') {
      outcome.notDone.push({
        step: name,
        ...textFields('reason', reviveMessage(error ?? 'it was not started', errorText)),
      });
    } else if (step.action === 'parking') noteParking(outcome, step, output);
    else note(outcome, step, output);
  }
  return outcome;
}

function note(outcome: PlanOutcome, step: ClusterPlanStep, output: unknown): void {
  const change = CHANGES[step.action];
  if (change !== undefined && 'node' in step) outcome.nodes.push({ node: step.node, change });
  const process = MovedProcess.safeParse(output);
  if (process.success) {
    const { drvm, pid, from, to, bytes, pauseMs } = process.data;
    outcome.moved.push({ drvm, pid, from, to, bytes, pauseMs });
  }
  const slice = MovedSlice.safeParse(output);
  if (slice.success) {
    const { drvm, from, to, processes, bytes, pauseMs, home, stayed, stayedText } = slice.data;
    outcome.slices.push({ drvm, from, to, processes, bytes, pauseMs, home });
    if (stayed !== undefined) {
      const [rule, what] = ['pinned-task' as const, `${drvm}@${from}`];
      const reason = joinMessages([wordsFor(rule), reviveMessage(stayed, stayedText)], ': ');
      outcome.stays.push({
        what,
        rule,
        ...textFields('reason', reason),
        when: 'not-now',
        advice: adviceFor(rule)!,
      });
    }
  }
  if (step.outages && slice.data?.stayed === undefined)
    outcome.outages = [...(outcome.outages ?? []), ...step.outages];
  const resized = Resized.safeParse(output);
  if (resized.success) outcome.resized.push(resized.data.resized);
}

function noteParking(
  outcome: PlanOutcome,
  { drvm, node, parking, outages }: ParkingStep,
  output: unknown,
): void {
  const { stayed, stayedText, ...done } = ParkingOutput.parse(output ?? {});
  const isDone = stayed === undefined;
  outcome.parked = [...(outcome.parked ?? []), { drvm, node, action: parking, isDone, ...done }];
  if (isDone && outages) outcome.outages = [...(outcome.outages ?? []), ...outages];
  if (isDone) return;
  const what = `${drvm}@${node}`;
  const reason = msg`not every task can leave: ${reviveMessage(stayed, stayedText)}`;
  const advice = `wait for these tasks with --within${parking === 'park' ? ', or save the jobs with --then save' : ', or end them'}`;
  outcome.stays = [
    ...outcome.stays.filter((each) => each.what !== what),
    { what, rule: 'no-room', ...textFields('reason', reason), when: 'not-now', advice },
  ];
}

/** In a line, for the event. */
export function summaryOf(outcome: PlanOutcome): string {
  const { kind, node, moved, slices, resized, nodes, notDone, parked = [] } = outcome;
  const parts = [
    counted(slices.length, 'slice', 'moved'),
    counted(moved.length, 'process', 'moved'),
    counted(resized.length, 'slice', 'changed'),
    counted(parked.length, 'slice', kind === 'drain' ? 'parked' : 'unparked'),
    counted(parked.flatMap(({ savedJobs }) => savedJobs).length, 'job', 'saved'),
    ...(['off', 'on'] as const).map((change) =>
      counted(nodes.filter((one) => one.change === change).length, 'node', `switched ${change}`),
    ),
    counted(notDone.length, 'step', 'not done'),
  ].filter((part) => part !== null);
  return `${kind}${node === null ? '' : ` of ${node}`}: ${parts.length === 0 ? 'nothing had to be moved' : parts.join(', ')}`;
}

function counted(count: number, what: string, became: string): string | null {
  if (count === 0) return null;
  const plural = what === 'process' ? 'es' : 's';
  return `${count} ${what}${count === 1 ? '' : plural} ${became}`;
}
