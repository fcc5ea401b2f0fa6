import { formatDependency } from '../jobs/dependencies.js';
import { filesOf, PARTITION } from '../jobs/job-environment.js';
import { unknownJob } from '../jobs/job-error.js';
import { elapsedMsOf, hostOf, leftMsOf, sizeOf } from '../jobs/job-record.js';
import { nodesOf } from '../jobs/job-row.js';
import { formatHosts } from '../jobs/ranges.js';
import { formatInstant, formatShortDuration } from '../jobs/times.js';
import { columnsOf, comparing, type Field, formatMiB, linesOf } from './columns.js';
import type { SlurmCommand } from './invocation.js';
import {
  elementsOf,
  inOrder,
  type Listed,
  reasonOf,
  STATE_CODES,
  selectJobs,
  startOf,
} from './job-selection.js';
import { OptionReader } from './options.js';

const READER = new OptionReader(
  'squeue [OPTION...]',
  `jobs|j? user|users|u= me states|t= name|n= partition|partitions|p= account|accounts|A= nodelist|nodes|w= array|r noheader|h format|o= Format|O=
   long|l start sort|S= all|a hide local noconvert clusters|cluster|M=`,
  { refused: 'steps|s? iterate|i= json yaml qos|q= reservation|R= licenses|L= priority|P' },
);
/** Later ones are left to `sacct`, as with Slurm's default MinJobAge. */
const LISTED_AFTER_END_MS = 300_000;
const FORMATS = {
  plain: '%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R',
  long: '%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R',
  start: '%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R',
};

export const nameOf = ({ jobs, job, indexes }: Listed): string => jobs.table.nameOf(job, indexes);
export const indexesOf = (listed: Listed): string | undefined =>
  nameOf(listed).split('_')[1]?.replace(/[[\]]/g, '');

export function endOf(listed: Listed): number | undefined {
  const from = listed.job.state === 'PENDING' ? startOf(listed) : Date.now();
  const at = listed.job.endedAt ?? (from ?? Number.NaN) + leftMsOf(listed.job);
  return Number.isFinite(at) ? at : undefined;
}

const FIELDS: readonly Field<Listed>[] = [
  ['i', 'JobArrayID', 'JOBID', nameOf],
  ['A', 'JobID', 'JOBID', ({ job }) => job.id],
  ['F', 'ArrayJobID', 'ARRAY_JOB_ID', ({ job }) => job.submission],
  ['K', 'ArrayTaskID', 'ARRAY_TASK_ID', (listed) => indexesOf(listed) ?? 'N/A'],
  ['j', 'Name', 'NAME', ({ job }) => job.name],
  ['u', 'UserName', 'USER', ({ submission }) => submission.user],
  ['P', 'Partition', 'PARTITION', ({ submission }) => submission.partition ?? PARTITION],
  ['a', 'Account', 'ACCOUNT', ({ submission }) => submission.account ?? '(null)'],
  ['q', 'QOS', 'QOS', () => 'normal'],
  ['t', 'StateCompact', 'ST', ({ job }) => STATE_CODES[job.state]],
  ['T', 'State', 'STATE', ({ job }) => job.state],
  ['r', 'Reason', 'REASON', reasonOf],
  [
    'R',
    'ReasonList',
    'NODELIST(REASON)',
    (listed) => (reasonOf(listed) === 'None' && formatHosts(nodesOf(listed.job))) || `(${reasonOf(listed)})`,
  ],
  ['N', 'NodeList', 'NODELIST', ({ job }) => formatHosts(nodesOf(job))],
  ['Y', 'SchedNodes', 'SCHEDNODES', () => '(null)'],
  ['B', 'BatchHost', 'EXEC_HOST', ({ job }) => (job.run ? hostOf(job.run.parts[0]!) : 'n/a')],
  ['M', 'TimeUsed', 'TIME', ({ job }) => formatShortDuration(elapsedMsOf(job) / 1_000)],
  ['l', 'TimeLimit', 'TIME_LIMIT', ({ job }) => formatShortDuration(job.limitSeconds)],
  ['L', 'TimeLeft', 'TIME_LEFT', ({ job }) => formatShortDuration(Math.max(0, leftMsOf(job)) / 1_000)],
  ['V', 'SubmitTime', 'SUBMIT_TIME', ({ submission }) => formatInstant(submission.at)],
  ['S', 'StartTime', 'START_TIME', (listed) => formatInstant(startOf(listed), 'N/A')],
  ['e', 'EndTime', 'END_TIME', (listed) => formatInstant(endOf(listed), 'N/A')],
  ['D', 'NumNodes', 'NODES', ({ job, submission }) => sizeOf(job, submission).parts],
  ['C', 'NumCPUs', 'CPUS', ({ job, submission }) => sizeOf(job, submission).cpus],
  ['c', 'MinCpus', 'MIN_CPUS', ({ submission }) => submission.request.cpusPerRank],
  [
    'm',
    'MinMemory',
    'MIN_MEMORY',
    ({ submission: { request } }) => formatMiB(request.memoryMiB ?? request.memoryPerCpuMiB ?? 0),
  ],
  [
    'b',
    'tres-per-node',
    'TRES_PER_NODE',
    ({ submission: { request } }) => (request.gpus ? `gres:gpu:${request.gpus}` : 'N/A'),
  ],
  ['E', 'Dependency', 'DEPENDENCY', ({ job }) => formatDependency(job.dependency)],
  ['k', 'Comment', 'COMMENT', ({ job }) => job.comment ?? '(null)'],
  ['y', 'Nice', 'NICE', ({ job }) => job.nice ?? 0],
  ['o', 'Command', 'COMMAND', ({ submission }) => submission.command ?? '(null)'],
  ['Z', 'WorkDir', 'WORK_DIR', ({ submission }) => submission.cwd],
  ['', 'NumTasks', 'TASKS', ({ submission }) => submission.request.ranks],
  ['', 'RestartCnt', 'RESTART_COUNT', ({ job }) => job.restarts ?? 0],
  ['', 'StdOut', 'STDOUT', ({ job, submission }) => filesOf(job, submission)?.stdout ?? 'N/A'],
  ['', 'StdErr', 'STDERR', ({ job, submission }) => filesOf(job, submission)?.stderr ?? 'N/A'],
];

export const squeue: SlurmCommand = (deps, { args, env, user }) => {
  const { options, operands } = READER.read(args);
  const names = [options.get('jobs') || [], operands].flat();
  if (names.length === 1 && /^\d+$/.test(names[0]!) && deps.jobs.table.select(names[0]!).length === 0)
    throw unknownJob();
  if (!options.has('states')) options.set('states', options.has('start') ? 'PD' : 'PD,R,CG');
  const format = options.has('start')
    ? FORMATS.start
    : options.has('long')
      ? FORMATS.long
      : (env.SQUEUE_FORMAT ?? FORMATS.plain);
  const isPending = ({ job }: Listed): number => Number(job.state === 'PENDING');
  const rows = selectJobs(deps, names.length > 0 ? names : undefined, options, user)
    .filter(({ job }) => names.length > 0 || Date.now() - (job.endedAt ?? Date.now()) < LISTED_AFTER_END_MS)
    .sort((a, b) => isPending(b) - isPending(a) || inOrder(a, b));
  if (options.has('sort')) rows.sort(comparing(FIELDS, options.get('sort')!));
  return {
    lines: linesOf(
      columnsOf(FIELDS, options, format),
      options.has('array') ? elementsOf(rows) : rows,
      options,
    ),
  };
};
