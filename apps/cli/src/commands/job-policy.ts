import { QueuePolicy } from '@drvs/contracts';
import { parseCpu, parseDurationSeconds, parseMemoryMiB } from '@drvs/input';
import { Command, InvalidArgumentError, Option } from 'commander';
import { renderFacts } from '../output/table.js';
import { formatMiB } from '../quantities.js';
import { Shell } from '../shell.js';
import { parseCount } from './runs.js';

export const NONE = 'none';

const parseMinutes = (text: string): number => Math.ceil(parseDurationSeconds(text) / 60);

export type Setting = readonly [flags: string, description: string, parse: (text: string) => unknown];

export const SETTINGS = {
  defaultMinutes: [
    '--default-time <duration>',
    'time limit of a job that gives none, such as 1h',
    parseMinutes,
  ],
  maxMinutes: ['--max-time <duration>', 'longest time limit, such as 3d', parseMinutes],
  defaultScratchMiB: ['--default-tmp <size>', 'scratch disk of a job without --tmp', parseMemoryMiB],
  maxRunningJobs: ['--max-running <jobs>', 'jobs of one person that run at once', parseCount],
  maxQueuedJobs: ['--max-queued <jobs>', 'jobs of one person that wait or run', parseCount],
  maxCpus: ['--max-cpus <cpus>', "CPUs of one person's running jobs", parseCount],
  maxGpus: ['--max-gpus <gpus>', "GPUs of one person's running jobs", parseCount],
  outsideCpu: [
    '--outside-cpu <cpus>',
    "CPUs of one person's tasks outside the queue, on each node",
    parseCpu,
  ],
  outsideMemoryMiB: ['--outside-memory <size>', 'the same for memory', parseMemoryMiB],
  recallSeconds: [
    '--lend-idle <duration>',
    'lend idle room to preemptible jobs, which must leave within this time, such as 2m',
    (text: string) => Math.ceil(parseDurationSeconds(text)),
  ],
  gpusOnlyInJobs: [
    '--gpus-only-in-jobs <yes|no>',
    'give no GPUs to tasks outside the queue, as is always so with personal or site accounts',
    parseYesOrNo,
  ],
  licenses: ['--licenses <list>', 'what jobs may ask for with -L, such as matlab:5,ansys:2', parseLicenses],
  keptCpusPerGpu: [
    '--kept-cpus-per-gpu <cpus>',
    'CPUs that jobs without GPUs leave for each free GPU; 1 by default',
    parseWhole,
  ],
} as const satisfies Record<Exclude<keyof QueuePolicy, 'partitions' | 'qos' | 'gpuTypes'>, Setting>;

/** Gives the command an option for each setting. @returns a function that reads the changed fields; a removed one is undefined */
export function addSettings(
  command: Command,
  settings: Readonly<Record<string, Setting>>,
): (given: Record<string, unknown>) => Record<string, unknown> {
  const options = Object.entries(settings).map(([field, [flags, description, parse]]) => {
    const option = new Option(flags, description).argParser((text) => (text === NONE ? NONE : parse(text)));
    command.addOption(option);
    return { field, key: option.attributeName() };
  });
  return (given) =>
    Object.fromEntries(
      options.flatMap(({ field, key }) =>
        given[key] === undefined ? [] : [[field, given[key] === NONE ? undefined : given[key]]],
      ),
    );
}

export function registerJobPolicy(jobs: Command, shell: Shell): void {
  const command = jobs
    .command('policy')
    .description(`show or change the rules of a queue; the value ${NONE} removes a rule`)
    .argument('<drvm>');
  const changesOf = addSettings(command, SETTINGS);
  command.action(async (drvm: string, given: Record<string, unknown>) => {
    const changes = changesOf(given);
    const current = await shell.api.get('/drvms/{drvm}/job-policy', { drvm });
    const body = { ...current, ...changes };
    shell.result(
      Object.keys(changes).length > 0
        ? await shell.api.put('/drvms/{drvm}/job-policy', { drvm, body })
        : current,
      renderPolicy,
    );
  });
}

export function parseWhole(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Give a whole number, 0 or more.');
}

export function parseYesOrNo(text: string): boolean {
  if (text === 'yes' || text === 'no') return text === 'yes';
  throw new InvalidArgumentError('Give yes or no.');
}

function parseLicenses(text: string): QueuePolicy['licenses'] {
  return text.split(',').map((word) => {
    const [name = '', count = '1'] = word.split(':');
    return { name, count: parseCount(count) };
  });
}

function renderPolicy(policy: QueuePolicy): string {
  const text = <T>(value: T | undefined, format: (value: T) => string = String): string =>
    value === undefined ? NONE : format(value);
  const namesOf = (all?: { name: string }[]): string | null => all?.map(({ name }) => name).join(',') ?? null;
  const minutes = (count: number): string => `${count} min`;
  return renderFacts([
    ['Default time', text(policy.defaultMinutes, minutes)],
    ['Longest time', text(policy.maxMinutes, minutes)],
    ['Default scratch', text(policy.defaultScratchMiB, formatMiB)],
    ['Running jobs per person', text(policy.maxRunningJobs)],
    ['Queued jobs per person', text(policy.maxQueuedJobs)],
    ['CPUs per person', text(policy.maxCpus)],
    ['GPUs per person', text(policy.maxGpus)],
    ['CPUs outside the queue', text(policy.outsideCpu)],
    ['Memory outside the queue', text(policy.outsideMemoryMiB, formatMiB)],
    ['Lends idle room', text(policy.recallSeconds, (seconds) => `recalled within ${seconds} s`)],
    ['GPUs only in jobs', policy.gpusOnlyInJobs ? 'yes' : 'if the DRVM has personal or site accounts'],
    ['Licenses', text(policy.licenses, (all) => all.map(({ name, count }) => `${name}:${count}`).join(','))],
    ['CPUs kept for each free GPU', policy.keptCpusPerGpu?.toString() ?? null],
    ['Partitions', namesOf(policy.partitions)],
    ['QOS', namesOf(policy.qos)],
    ['GPU types', namesOf(policy.gpuTypes)],
  ]);
}
