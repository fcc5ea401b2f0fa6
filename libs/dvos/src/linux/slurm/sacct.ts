import { PARTITION } from '../jobs/job-environment.js';
import { JobError } from '../jobs/job-error.js';
import { type Exit, elapsedMsOf, type Step, sizeOf } from '../jobs/job-record.js';
import { nodesOf } from '../jobs/job-row.js';
import { formatHosts, splitList } from '../jobs/ranges.js';
import { formatDuration, formatInstant, parseInstant } from '../jobs/times.js';
import { formatMiB, MAX_COLUMNS, MAX_WIDTH } from './columns.js';
import type { SlurmCommand } from './invocation.js';
import { elementsOf, exitTextOf, inOrder, type Listed, reasonOf, selectJobs } from './job-selection.js';
import { OptionReader, type Options, oneOf, parsed } from './options.js';
import { nameOf } from './squeue.js';

const READER = new OptionReader(
  'sacct [OPTION...]',
  `jobs|j= user|uid|u= allusers|a states|state|s= name= partition|r= account|accounts|A= nodelist|N= starttime|S= endtime|E= allocations|X array
   format|fields|o= brief|b long|l helpformat|e noheader|n parsable|p parsable2|P delimiter= units= noconvert clusters|cluster|M= allclusters|L local help|h`,
  {
    refused: 'duplicates|D json yaml qos|q= truncate|T batch-script|B env-vars completion|c',
    repeated: ['jobs', 'format'],
  },
);

/** A job, its script, or a step. */
interface Row extends Listed {
  readonly step?: Step | 'batch';
  readonly units: string | undefined;
}

const stepOf = ({ step }: Row): Step | undefined => (step === 'batch' ? undefined : step);
const suffixOf = (row: Row): string => (row.step ? `.${stepOf(row)?.number ?? 'batch'}` : '');
const ranksOf = ({ ranks }: Step): number => ranks.reduce((sum, count) => sum + count, 0);
const ofJob =
  (value: (row: Row) => string | number | undefined) =>
  (row: Row): string | number =>
    row.step ? '' : (value(row) ?? '');

function secondsOf(row: Row): number {
  const step = stepOf(row);
  return Math.floor((step ? (step.endedAt ?? Date.now()) - step.startedAt : elapsedMsOf(row.job)) / 1_000);
}

function cpusOf({ job, submission, step }: Row): number {
  if (step === 'batch') return job.run!.parts[0]!.cpus;
  return step ? ranksOf(step) * step.cpusPerRank : sizeOf(job, submission).cpus;
}

function partsOf({ job, step }: Row): { node: string }[] {
  return job.run!.parts.filter((_, position) =>
    step === 'batch' ? position === 0 : step!.ranks[position]! > 0,
  );
}

const stateOfExit = (exit: Exit | undefined): string =>
  !exit ? 'RUNNING' : exit.signal ? 'CANCELLED' : exit.code ? 'FAILED' : 'COMPLETED';

function stateOf({ job: { state, run }, step }: Row): string {
  if (step && step !== 'batch') return stateOfExit(step.exit);
  if (state === 'COMPLETING') return 'RUNNING';
  return step && state !== 'OUT_OF_MEMORY' ? stateOfExit(run!.exit) : state;
}

function exitOf(row: Row): string {
  const step = stepOf(row);
  if (step) return `${step.exit?.code ?? 0}:${step.exit?.signal ?? 0}`;
  return !row.step && ['CANCELLED', 'TIMEOUT'].includes(row.job.state) ? '0:0' : exitTextOf(row.job);
}

function inUnits(kib: number, units: string): string {
  const amount = kib / 1_024 ** 'KMGT'.indexOf(units);
  return `${Number.isInteger(amount) ? amount : amount.toFixed(2)}${units}`;
}

export function tresOf({ job, submission }: Listed): string {
  const { cpus, gpus, memoryMiB, parts } = sizeOf(job, submission);
  return `cpu=${cpus},${gpus ? `gres/gpu=${gpus},` : ''}mem=${formatMiB(memoryMiB)},node=${parts}`;
}

/** A negative width aligns to the left. Usage is known of a job as a whole, and stands with its script. */
const FIELDS: readonly (readonly [name: string, width: number, value: (row: Row) => string | number])[] = [
  ['Account', 10, ({ submission }) => submission.account ?? ''],
  ['AllocCPUS', 10, cpusOf],
  ['AllocNodes', 10, (row) => (row.step ? partsOf(row).length : (row.job.run?.parts.length ?? 0))],
  ['AllocTRES', 10, ofJob((row) => row.job.run && tresOf(row))],
  ['Comment', 14, ofJob(({ job }) => job.comment)],
  ['CPUTime', 10, (row) => formatDuration(secondsOf(row) * cpusOf(row))],
  ['CPUTimeRAW', 10, (row) => secondsOf(row) * cpusOf(row)],
  ['Elapsed', 10, (row) => formatDuration(secondsOf(row))],
  ['ElapsedRaw', 10, secondsOf],
  ['End', 19, (row) => formatInstant((stepOf(row) ?? row.job).endedAt)],
  ['ExitCode', 8, exitOf],
  ['JobID', -12, (row) => nameOf(row) + suffixOf(row)],
  ['JobIDRaw', -12, (row) => row.job.id + suffixOf(row)],
  ['JobName', 10, ({ job, step }) => (step === 'batch' ? step : (step ?? job).name)],
  [
    'MaxRSS',
    10,
    ({ job, step, units = 'K' }) =>
      step === 'batch' ? inUnits(Math.ceil(job.run!.peakBytes / 1_024), units) : '',
  ],
  ['NCPUS', 10, cpusOf],
  ['NNodes', 8, (row) => (row.step ? partsOf(row).length : sizeOf(row.job, row.submission).parts)],
  [
    'NodeList',
    15,
    (row) =>
      formatHosts(row.step ? [...new Set(partsOf(row).map(({ node }) => node))] : nodesOf(row.job)) ||
      'None assigned',
  ],
  ['NTasks', 8, ({ step }) => (step === 'batch' ? 1 : step ? ranksOf(step) : '')],
  ['Partition', 10, ofJob(({ submission }) => submission.partition ?? PARTITION)],
  ['QOS', 10, ofJob(() => 'normal')],
  ['Reason', 22, ofJob(reasonOf)],
  ['ReqCPUS', 8, cpusOf],
  [
    'ReqMem',
    10,
    ofJob(({ job, submission, units }) => {
      const { memoryMiB } = sizeOf(job, submission);
      return units ? inUnits(memoryMiB * 1_024, units) : formatMiB(memoryMiB);
    }),
  ],
  ['ReqTRES', 10, ofJob(tresOf)],
  ['Restarts', 8, ofJob(({ job }) => job.restarts ?? 0)],
  ['Start', 19, (row) => formatInstant((stepOf(row) ?? row.job.run)?.startedAt)],
  ['State', 10, stateOf],
  ['Submit', 19, ({ submission }) => formatInstant(submission.at)],
  ['SystemComment', 15, ofJob(({ job }) => job.detail)],
  ['Timelimit', 10, ofJob(({ job }) => formatDuration(job.limitSeconds))],
  ['TimelimitRaw', 12, ofJob(({ job }) => (job.limitSeconds ? job.limitSeconds / 60 : 'UNLIMITED'))],
  ['TotalCPU', 10, (row) => (stepOf(row) ? '' : formatDuration((row.job.run?.cpuMs ?? 0) / 1_000))],
  ['User', 9, ofJob(({ submission }) => submission.user)],
  ['WorkDir', 20, ofJob(({ submission }) => submission.cwd)],
  // Not measured, and empty as in a Slurm that does not gather them.
  ...[
    'AveCPU',
    'AveRSS',
    'AveVMSize',
    'MaxDiskRead',
    'MaxDiskWrite',
    'MaxVMSize',
    'SystemCPU',
    'UserCPU',
  ].map((name) => [name, 10, () => ''] as const),
];

export const sacct: SlurmCommand = (deps, { args, env, user }) => {
  const { options, operands } = READER.read(args);
  if (operands.length > 0) throw new JobError(`Unknown arguments: ${operands[0]}`);
  const allFields = FIELDS.map(([name]) => name);
  if (options.has('helpformat')) return { lines: allFields };
  const usual = options.has('long')
    ? allFields.join()
    : options.has('brief')
      ? 'JobID,State,ExitCode'
      : env.SACCT_FORMAT;
  const columns = columnsOf(
    options.get('format') ?? usual ?? 'JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode',
  );
  const names = options.has('jobs') ? splitList(options.get('jobs')!) : undefined;
  if (!names && !options.has('allusers') && !options.has('user')) options.set('me', '');
  const [from = names ? 0 : new Date().setHours(0, 0, 0, 0), to = Date.now()] = ['starttime', 'endtime'].map(
    (name) => parsed(options, name, (text) => parseInstant(text, Date.now(), false)),
  );
  const listed = selectJobs(
    deps,
    names?.map((name) => name.split('.')[0]!),
    options,
    user,
  )
    .filter(({ job, submission }) => submission.at <= to && (job.endedAt ?? from) >= from)
    .sort(inOrder);
  const units = parsed(options, 'units', oneOf('k', 'm', 'g', 't'))?.toUpperCase();
  const steps = names?.every((name) => name.includes('.')) ? new Set(names) : undefined;
  const rows = (options.has('array') ? elementsOf(listed) : listed.values())
    .flatMap((each) => rowsOf({ ...each, units }, options.has('allocations')))
    .filter((row) => steps?.has(nameOf(row) + suffixOf(row)) ?? true);
  return { lines: linesOf(columns, rows, options) };
};

/** Each has its own copy of the job, which may be requeued while the listing goes on. */
function rowsOf(listed: Row, isJobAlone: boolean): Row[] {
  const row = { ...listed, job: { ...listed.job } };
  if (isJobAlone || !row.job.run) return [row];
  const steps = [
    ...(row.submission.kind === 'batch' ? (['batch'] as const) : []),
    ...row.job.run.steps.filter(({ number }) => number !== undefined),
  ];
  return [row, ...steps.map((step) => ({ ...row, step }))];
}

function columnsOf(format: string): typeof FIELDS {
  const words = format.split(/[\s,]+/).filter(Boolean);
  if (words.length > MAX_COLUMNS) throw new JobError(`a format has at most ${MAX_COLUMNS} fields`);
  return words.map((word) => {
    const [name, width] = word.toLowerCase().split('%') as [string, string?];
    const field = FIELDS.find(([known]) => known.toLowerCase().startsWith(name));
    if (field === undefined)
      throw new JobError(`Invalid field requested: "${word}"\nsacct --helpformat lists those that DRVS has.`);
    return [
      field[0],
      Math.max(-MAX_WIDTH, Math.min(MAX_WIDTH, Math.trunc(Number(width)) || field[1])),
      field[2],
    ];
  });
}

function* linesOf(columns: typeof FIELDS, rows: Iterable<Row>, options: Options): Generator<string> {
  const isParsable = options.has('parsable') || options.has('parsable2');
  const delimiter = isParsable ? (options.get('delimiter')?.slice(0, MAX_COLUMNS) ?? '|') : ' ';
  const fitted = (text: string, position: number): string => {
    const width = columns[position]![1];
    if (text.length > Math.abs(width)) return `${text.slice(0, Math.abs(width) - 1)}+`;
    return width < 0 ? text.padEnd(-width) : text.padStart(width);
  };
  const line = (texts: string[]): string =>
    (isParsable ? texts : texts.map(fitted)).join(delimiter) + (options.has('parsable2') ? '' : delimiter);
  if (!options.has('noheader')) {
    yield line(columns.map(([name, width]) => (isParsable ? name : name.slice(0, Math.abs(width)))));
    if (!isParsable) yield line(columns.map(([, width]) => '-'.repeat(Math.abs(width))));
  }
  for (const row of rows) yield line(columns.map(([, , value]) => String(value(row))));
}
