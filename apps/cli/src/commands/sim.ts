import { readFile } from 'node:fs/promises';
import { parseNumber } from '@drvs/input';
import type { DayReport, Trace } from '@drvs/policy';
import type { Command } from 'commander';
import { Exit, Failure, usage } from '../failure.js';
import { renderColumns } from '../output/table.js';
import type { Shell } from '../shell.js';
import { readTrace } from './trace-file.js';

interface DayWords {
  nodes: string;
  hours: string;
  seed: string;
  policy?: string;
  trace?: string;
  traceFormat?: string;
  traceFrom: string;
  traceShare: string;
}

export function registerSim(program: Command, shell: Shell): void {
  const sim = program.command('sim').description('run simulations in virtual time; no cluster is needed');
  sim
    .command('day')
    .description(
      'simulate a day of load and compare the planners with static placement, a threshold policy and a lower bound on energy',
    )
    .option('--nodes <count>', 'number of nodes', '1000')
    .option('--hours <count>', 'simulated duration in hours', '24')
    .option('--seed <number>', 'seed that reproduces a run exactly', '1')
    .option('--policy <file>', 'JSON file of planner parameters that override the defaults')
    .option(
      '--trace <file>',
      'use a public cluster trace (CSV or SWF, optionally .gz) instead of synthetic load',
    )
    .option('--trace-format <name>', 'trace format, if it cannot be detected from the first line')
    .option('--trace-from <hours>', 'start this many hours into the trace', '0')
    .option('--trace-share <part>', 'fraction of the trace to use, 0 to 1, for a smaller cluster', '1')
    .action(async (words: DayWords) => {
      const { plannerPolicy, simulateDay } = await import('@drvs/policy');
      const policy = plannerPolicy(words.policy === undefined ? {} : await readPolicy(words.policy));
      const options = {
        nodes: wholeNumber('--nodes', words.nodes),
        hours: wholeNumber('--hours', words.hours),
        seed: wholeNumber('--seed', words.seed),
        policy,
      };
      const trace = words.trace === undefined ? undefined : await traceOf(words.trace, words, options);
      shell.progress().show(`simulating ${options.hours} hours of ${options.nodes} nodes …`);
      const report = simulateDay({ ...options, trace });
      shell.progress().clear();
      shell.result(report, render);
      if (report.violations.length > 0) throw new Exit(1);
    });
}

function wholeNumber(option: string, word: string): number {
  if (!/^\d{1,10}$/.test(word)) throw usage(`${option} must be a whole number, not ${word}`);
  return Number(word);
}

async function traceOf(
  path: string,
  { traceFormat, traceFrom, traceShare }: DayWords,
  { hours, seed }: { hours: number; seed: number },
): Promise<Trace> {
  const { TRACE_FORMATS } = await import('@drvs/policy');
  const format = TRACE_FORMATS.find((name) => name === traceFormat) ?? null;
  if (traceFormat !== undefined && format === null)
    throw usage(`--trace-format must be one of ${TRACE_FORMATS.join(', ')}, not ${traceFormat}`);
  const share = parseNumber(traceShare);
  if (!(share > 0 && share <= 1))
    throw usage(`--trace-share must be above 0 and at most 1, not ${traceShare}`);
  const fromHours = wholeNumber('--trace-from', traceFrom);
  return readTrace(path, { format, fromHours, hours, share, seed });
}

async function readPolicy(path: string): Promise<object> {
  let bytes: Buffer;
  try {
    bytes = await readFile(path);
  } catch (error) {
    throw new Failure('NotFound', `the policy ${path} cannot be read: ${(error as Error).message}`, {
      field: 'policy',
    });
  }
  const { decodeText } = await import('@drvs/input/files');
  try {
    return JSON.parse(decodeText(bytes)) as object;
  } catch (error) {
    throw new Failure('InvalidInput', `the policy ${path} is not JSON: ${(error as Error).message}`, {
      field: 'policy',
      hint: 'For instance {"power": {"headroomKept": 0.2}}; docs/reference/policies.md lists all values.',
    });
  }
}

function render(report: DayReport): string {
  const { nodes, virtualSeconds, seed, drvms, failures, trace, violations, contenders } = report;
  const table = renderColumns(contenders, {
    POLICY: 'name',
    USED: ({ utilisation }) => percent(utilisation),
    KWH: ({ energyKWh }) => energyKWh.toFixed(0),
    BOUND: ({ lowerBoundKWh }) => lowerBoundKWh.toFixed(0),
    RATIO: ({ energyKWh, lowerBoundKWh }) => (lowerBoundKWh > 0 ? energyKWh / lowerBoundKWh : 1).toFixed(2),
    'WH/VCPU-H': ({ energyKWh, cpuHours: { delivered } }) =>
      (delivered > 0 ? (energyKWh * 1000) / delivered : 0).toFixed(1),
    'NODE-H': ({ nodeHoursOn }) => nodeHoursOn.toFixed(0),
    DELIVERED: ({ cpuHours: { wanted, delivered } }) => percent(wanted > 0 ? delivered / wanted : 1),
    MISSED: ({ guaranteeMissedCpuHours }) => guaranteeMissedCpuHours.toFixed(1),
    MOVES: ({ moves }) => `${moves.slices}+${moves.processes}`,
    GIB: ({ moves }) => moves.gib.toFixed(0),
    'OFF/ON': ({ switches }) => `${switches.off}/${switches.on}`,
    BATCHES: ({ batches }) => `${batches.placed}/${batches.refused}`,
    SLOWDOWN: ({ jobs }) => (jobs?.ended ? jobs.meanBoundedSlowdown.toFixed(1) : '-'),
  });
  return [
    `${nodes} nodes, ${virtualSeconds / 3600} hours, seed ${seed}: ${drvms.residents} DRVMs all day, ${drvms.batches} batches, ${failures} nodes fail\n`,
    trace ? `load of a trace (${trace.format}, ${trace.lines} lines, ${trace.unused} unused)\n\n` : '\n',
    table,
    '\nUSED: of the nodes that were on; DELIVERED: of CPU demand up to ceilings; MISSED: vCPU hours within guarantees;\n',
    'MOVES: of slices and of processes; BATCHES: placed and rejected; SLOWDOWN: of queued jobs, bounded mean;\n',
    'BOUND: least kWh for the work that this policy delivered; RATIO: KWH over BOUND.\n',
    'threshold: powers nodes off below 45 % and on above 81 %, like vSphere DPM; planned: DRVS.\n',
    ...violations.map((violation) => `violation: ${violation}\n`),
  ].join('');
}

const percent = (part: number): string => `${(part * 100).toFixed(1)} %`;
