import { DrvsError, msg } from '@drvs/contracts';
import type { PlannerPolicy } from '../planner-policy.js';
import { CONTENDERS, type Contender, type ContenderName } from './contenders.js';
import { dayModel, withQueues } from './day-model.js';
import { DayRun } from './day-run.js';
import type { DayResult } from './meter.js';
import { traceModel } from './trace/trace-model.js';
import type { Trace } from './trace/trace-reader.js';

export interface DayOptions {
  nodes: number;
  hours: number;
  seed: number;
  policy: PlannerPolicy;
  /** All, when left out. */
  contenders?: readonly ContenderName[];
  /** What runs, in place of the synthetic workload; nodes and their failures stay those of the model. */
  trace?: Trace;
  /** False leaves the job queues out of the synthetic workload. */
  hasQueues?: boolean;
}

export interface DayReport {
  seed: number;
  nodes: number;
  virtualSeconds: number;
  drvms: { residents: number; batches: number };
  failures: number;
  /** Where the load came from a trace. */
  trace?: { format: string; lines: number; unused: number };
  /** Steps of plans that were carried out, of all contenders. */
  events: number;
  /** Broken invariants: anything here is a defect. */
  violations: string[];
  contenders: ({ name: ContenderName } & DayResult)[];
}

export const MAX_NODES = 20_000;
export const MAX_HOURS = 24 * 7;
/** Relative error of floating-point sums: a cluster of one node meets its bound exactly. */
const ROUNDING = 1e-9;

/**
 * Lets each contender manage the same day of the same cluster, in virtual time, and compares. The same options give
 * the same report.
 * @throws DrvsError InvalidInput for a cluster or a time that is out of bounds
 */
export function simulateDay(options: DayOptions): DayReport {
  const { nodes, hours, seed, policy } = options;
  requireWhole('nodes', nodes, 1, MAX_NODES);
  requireWhole('hours', hours, 1, MAX_HOURS);
  requireWhole('seed', seed, 0, 2 ** 32 - 1);
  const { trace, hasQueues = true } = options;
  const base = trace ? traceModel(nodes, hours, seed, trace.jobs) : dayModel(nodes, hours, seed);
  const model = hasQueues && !trace ? withQueues(base, hours, seed) : base;
  const wanted = options.contenders ?? CONTENDERS.map(({ name }) => name);
  const violations: string[] = [];
  const results = wanted.map((name) => {
    const contender = CONTENDERS.find((candidate) => candidate.name === name) as Contender;
    const run = new DayRun(model, contender, { hours, seed, policy });
    const result = run.run();
    if (result.overAllocations > 0)
      violations.push(`${name} over-allocated a node ${result.overAllocations} times`);
    if (result.energyKWh < result.lowerBoundKWh * (1 - ROUNDING))
      violations.push(`${name} used less energy than the lower bound`);
    return { name, ...result };
  });
  return {
    seed,
    nodes,
    virtualSeconds: hours * 3600,
    drvms: { residents: model.residents.length, batches: model.batches.length },
    failures: model.failures.length,
    ...(trace ? { trace: { format: trace.format, lines: trace.lines, unused: trace.unused } } : {}),
    events: results.reduce((sum, { steps }) => sum + steps, 0),
    violations,
    contenders: results,
  };
}

function requireWhole(field: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw new DrvsError(
    'InvalidInput',
    msg`${field} must be a whole number from ${min} to ${max}, not ${value}`,
    {
      field,
    },
  );
}
