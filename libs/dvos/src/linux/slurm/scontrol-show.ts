import { defaultMemoryPerCpuMiB } from '../jobs/capacity.js';
import { formatDependency } from '../jobs/dependencies.js';
import { filesOf, PARTITION } from '../jobs/job-environment.js';
import { JobError, unknownJob } from '../jobs/job-error.js';
import { elapsedMsOf, hasEnded, hostOf, sizeOf } from '../jobs/job-record.js';
import { nodesOf } from '../jobs/job-row.js';
import { MAX_QUEUED_RECORDS } from '../jobs/job-table.js';
import { formatHosts, MAX_ARRAY_JOBS, parseHosts } from '../jobs/ranges.js';
import { KILL_WAIT_MS } from '../jobs/runs.js';
import { formatDuration, formatInstant } from '../jobs/times.js';
import { formatMiB } from './columns.js';
import type { GuestInvocation, SlurmDeps } from './invocation.js';
import { exitTextOf, inOrder, type Listed, reasonOf, selectJobs, startOf } from './job-selection.js';
import { SLURM_VERSION } from './options.js';
import { tresOf } from './sacct.js';
import { gresOf, type NodeInfo, nodeInfos } from './sinfo.js';
import { endOf, indexesOf } from './squeue.js';

/** Lines of `Name=value`. Undefined values are left out. */
type Entry = Record<string, string | number | undefined>[];

/** @throws JobError */
export function show(
  deps: SlurmDeps,
  { env, user }: GuestInvocation,
  words: string[],
  isOneLine: boolean,
): Iterable<string> {
  const [given = '', subject] = [...(words[0]?.split('=') ?? []), ...words.slice(1)];
  const is = (...kinds: string[]): boolean =>
    given.length >= 3 && kinds.some((kind) => kind.startsWith(given.toLowerCase()));
  const textOf = (entry: Entry): string => {
    const lines = entry
      .map((line) =>
        Object.entries(line)
          .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
          .join(' '),
      )
      .filter(Boolean);
    return isOneLine ? lines.join(' ') : `${lines.join('\n   ')}\n`;
  };
  if (is('hostnames', 'hostlist')) {
    const hosts = parseHosts(subject ?? env.SLURM_JOB_NODELIST ?? '');
    if (hosts.length === 0) throw new JobError('host list is empty');
    return is('hostnames') ? hosts : [formatHosts(hosts)];
  }
  if (is('config')) return configOf(deps);
  if (is('partitions')) return [textOf(partitionOf(deps))];
  if (is('nodes')) {
    const nodes = nodeInfos(deps).filter(
      ({ name }) => subject === undefined || parseHosts(subject).includes(name),
    );
    if (nodes.length === 0) throw new JobError(`Node ${subject} not found`);
    return nodes.map((node) => textOf(nodeOf(node)));
  }
  if (!is('jobs', 'jobid')) throw new JobError(`show ${given} is not supported by DRVS`);
  const listed = selectJobs(deps, subject ? [subject] : undefined, new Map(), user).filter(
    ({ job }) => subject || !hasEnded(job),
  );
  if (listed.length === 0 && subject) throw unknownJob();
  return listed.length === 0
    ? ['No jobs in the system']
    : listed
        .sort(inOrder)
        .values()
        .map((each) => textOf(jobOf(each)));
}

function jobOf(listed: Listed): Entry {
  const { job, submission } = listed;
  const { request, array } = submission;
  const [size, files] = [sizeOf(job, submission), filesOf(job, submission)];
  return [
    {
      JobId: job.id,
      ArrayJobId: array && submission.id,
      ArrayTaskId: indexesOf(listed),
      ArrayTaskThrottle: array?.maxRunning,
      JobName: job.name,
    },
    {
      UserId: `${submission.user}(1000)`,
      Nice: job.nice ?? 0,
      Account: submission.account ?? '(null)',
      QOS: 'normal',
    },
    { JobState: job.state, Reason: reasonOf(listed), Dependency: formatDependency(job.dependency) },
    {
      Requeue: Number(!!submission.mayRequeue),
      Restarts: job.restarts ?? 0,
      BatchFlag: Number(!!files),
      ExitCode: exitTextOf(job),
    },
    { RunTime: formatDuration(elapsedMsOf(job) / 1_000), TimeLimit: formatDuration(job.limitSeconds) },
    { SubmitTime: formatInstant(submission.at) },
    { StartTime: formatInstant(startOf(listed)), EndTime: formatInstant(endOf(listed)) },
    { Partition: submission.partition ?? PARTITION },
    { NodeList: formatHosts(nodesOf(job)) },
    { BatchHost: job.run && hostOf(job.run.parts[0]!) },
    { NumNodes: size.parts, NumCPUs: size.cpus, NumTasks: request.ranks, 'CPUs/Task': request.cpusPerRank },
    { TRES: tresOf(listed) },
    {
      [request.memoryPerCpuMiB ? 'MinMemoryCPU' : 'MinMemoryNode']: formatMiB(
        request.memoryPerCpuMiB ?? request.memoryMiB ?? 0,
      ),
    },
    { Command: submission.command ?? '(null)' },
    { WorkDir: submission.cwd },
    { AdminComment: submission.notices?.join('; ') },
    { SystemComment: job.detail },
    { Comment: job.comment },
    { StdErr: files?.stderr },
    { StdIn: files?.stdin },
    { StdOut: files?.stdout },
  ];
}

const nodeOf = (node: NodeInfo): Entry => [
  { NodeName: node.name },
  { CPUAlloc: node.takenCpus, CPUTot: node.cpus },
  { Gres: gresOf(node) },
  { RealMemory: node.memoryMiB, AllocMem: node.takenMiB },
  { State: node.state.toUpperCase(), ThreadsPerCore: 1 },
  { Partitions: PARTITION },
];

function partitionOf(deps: SlurmDeps): Entry {
  const nodes = nodeInfos(deps);
  return [
    { PartitionName: PARTITION },
    { Default: 'YES', DefaultTime: 'NONE', MaxTime: 'UNLIMITED' },
    { Nodes: formatHosts(nodes.map(({ name }) => name)) },
    { State: 'UP', TotalCPUs: nodes.reduce((sum, { cpus }) => sum + cpus, 0), TotalNodes: nodes.length },
    { DefMemPerCPU: defaultMemoryPerCpuMiB(deps) },
  ];
}

function configOf(deps: SlurmDeps): string[] {
  const settings = {
    ClusterName: deps.spec().drvmName,
    DefMemPerCPU: defaultMemoryPerCpuMiB(deps),
    JobRequeue: 1,
    KillWait: `${KILL_WAIT_MS / 1_000} sec`,
    MaxArraySize: MAX_ARRAY_JOBS,
    MaxJobCount: MAX_QUEUED_RECORDS,
    MinJobAge: '300 sec',
    SchedulerType: 'sched/backfill',
    SLURM_VERSION,
  };
  return [
    `Configuration data as of ${formatInstant(Date.now())}`,
    ...Object.entries(settings).map(([name, value]) => `${name.padEnd(23)} = ${value}`),
  ];
}
