import { splitList } from '../jobs/commands/ranges.js';
import { formatDuration, formatShortDuration } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';
import { isRunning, Job } from '../jobs/records/job-record.js';
import { tasksOf } from '../jobs/running/job-tasks.js';
import {
  ACCOUNTING_FIELDS,
  nodeListOf,
  type Row,
  ranksOf,
  rowsOf,
  secondsOf,
  stepOf,
  suffixOf,
} from './accounting-rows.js';
import { columnsOf, constantFields, Field, linesOf } from './columns.js';
import { SlurmCommand, SlurmDeps } from './invocation.js';
import { inOrder, selectJobs } from './job-selection.js';
import { OptionReader, Options, wordsOf } from './options.js';
import { JOB_FIELDS, nameOf } from './squeue-fields.js';
import { selectFields, TableField, tableLines } from './tables.js';
import { showInstant } from './time-format.js';

/** `squeue --steps` and `sstat`, which list the steps that run. */

const SSTAT = new OptionReader(
  'sstat [OPTION...] -j JOB[.STEP]',
  'jobs|j= allsteps|a format|fields|o= helpformat|e noheader|n parsable|p parsable2|P noconvert help|h',
  { refused: 'pidformat|i', repeated: ['jobs', 'format'] },
);
const SSTAT_FORMAT = `JobID MaxVMSize MaxVMSizeNode MaxVMSizeTask AveVMSize MaxRSS MaxRSSNode MaxRSSTask AveRSS MaxPages MaxPagesNode MaxPagesTask
  AvePages MinCPU MinCPUNode MinCPUTask AveCPU NTasks AveCPUFreq ReqCPUFreqMin ReqCPUFreqMax ReqCPUFreqGov ConsumedEnergy
  MaxDiskRead MaxDiskReadNode MaxDiskReadTask AveDiskRead MaxDiskWrite MaxDiskWriteNode MaxDiskWriteTask AveDiskWrite TRESUsageInAve
  TRESUsageInMax TRESUsageInMaxNode TRESUsageInMaxTask TRESUsageInMin TRESUsageInMinNode TRESUsageInMinTask TRESUsageInTot
  TRESUsageOutAve TRESUsageOutMax TRESUsageOutMaxNode TRESUsageOutMaxTask TRESUsageOutMin TRESUsageOutMinNode TRESUsageOutMinTask
  TRESUsageOutTot`;

const STEP_FIELDS: readonly Field<Row>[] = [
  ['i', 'StepID', 'STEPID', (row) => nameOf(row) + suffixOf(row)],
  ['j', 'StepName', 'NAME', (row) => stepOf(row)?.name ?? 'batch'],
  ['', 'StepState', 'STATE', () => 'RUNNING'],
  ['', 'JobID', 'JOBID', ({ job }) => job.id],
  ['A', 'NumTasks', 'TASKS', (row) => (stepOf(row) ? ranksOf(stepOf(row)!) : 1)],
  ['M', 'TimeUsed', 'TIME', (row) => formatShortDuration(secondsOf(row))],
  ['N', 'Nodes', 'NODELIST', nodeListOf],
  ['S', 'StartTime', 'START_TIME', (row) => showInstant(row, (stepOf(row) ?? row.job.run)?.startedAt)],
  ...JOB_FIELDS.filter(
    ([letter, name]) => ['u', 'U', 'P', 'F', 'K'].includes(letter) || ['Cluster', 'NumCPUs'].includes(name),
  ),
  ...constantFields<Row>(`b|tres-per-job|TRES_PER_JOB|(null) l|TimeLimit|TIME_LIMIT|UNLIMITED |CPUFreq|CPU_FREQ|N/A |Network|NETWORK|(null)
    |ResvPort|RESERVED_PORTS|(null) |tres-per-step|TRES_PER_STEP|N/A |Container|CONTAINER|(null)`),
];

/** @param names `JOB` or `JOB.STEP`; all if there are none. The script comes last. */
function runningRows(deps: SlurmDeps, options: Options, names: readonly string[], user: string): Row[] {
  const words = names.flatMap(splitList);
  const isNamed = (row: Row): boolean => {
    const own = words.filter((word) => [nameOf(row), String(row.job.id)].includes(word.split('.')[0]!));
    return own.length === 0 || own.some((word) => !word.includes('.') || word.endsWith(suffixOf(row)));
  };
  return selectJobs(
    deps,
    words.length > 0 ? words.map((word) => word.split('.')[0]!) : undefined,
    options,
    user,
  )
    .filter(({ job }) => isRunning(job))
    .sort(inOrder)
    .flatMap((listed) =>
      rowsOf({ ...listed, units: undefined }, false).sort(
        (a, b) => Number(a.step === 'batch') - Number(b.step === 'batch'),
      ),
    )
    .filter((row) => row.step && !stepOf(row)?.exit && isNamed(row));
}

export function stepLines(
  deps: SlurmDeps,
  options: Options,
  names: readonly string[],
  user: string,
): Iterable<string> {
  const rows = runningRows(deps, options, [...names, options.get('steps') || []].flat(), user);
  return linesOf(columnsOf(STEP_FIELDS, options, '%.15i %.8j %.9P %.8u %.9M %N'), rows, options);
}

export const sstat: SlurmCommand = (deps, { args, user }) => {
  const { options, operands } = SSTAT.read(args);
  if (options.has('helpformat')) return { lines: wordsOf(SSTAT_FORMAT) };
  const names = [options.get('jobs') ?? [], operands].flat();
  if (names.length === 0) throw new JobError("You didn't give me any jobs to stat.");
  const rows = runningRows(deps, new Map(), names, user);
  if (rows.length === 0) throw new JobError(`no steps running for job ${names.join(',').slice(0, 100)}`);
  // The usage of a job stands with its script, so that is always listed.
  const current = new Map<string, (row: Row) => string>([
    ['AveCPU', ({ job, step }) => (step === 'batch' ? formatDuration(job.run!.cpuMs / 1_000) : '')],
    [
      'AveRSS',
      ({ job, step }) => (step === 'batch' ? `${Math.ceil(memoryBytesOf(deps, job) / 1_024)}K` : ''),
    ],
  ]);
  const fields = ACCOUNTING_FIELDS.map(
    ([name, width, value]): TableField<Row> => [name, width, current.get(name) ?? value],
  );
  return { lines: tableLines(selectFields(fields, options.get('format') ?? SSTAT_FORMAT), rows, options) };
};

const memoryBytesOf = ({ table }: SlurmDeps, job: Job): number =>
  tasksOf(table, job).reduce((sum, task) => sum + (task?.memoryBytes ?? 0), 0);
