import { type Partition, TASK_UID } from '@drvs/contracts';
import { isInPartition } from '@drvs/policy';
import { formatHosts, MAX_ARRAY_JOBS, parseHosts } from '../jobs/commands/ranges.js';
import { formatDuration, formatInstant } from '../jobs/commands/times.js';
import { JobError, unknownJob } from '../jobs/job-error.js';
import {
  elapsedMsOf,
  hasEnded,
  hostOf,
  isRunning,
  nodesOf,
  qosOf,
  shownStateOf,
  sizeOf,
} from '../jobs/records/job-record.js';
import { filesOf, TASK_USER } from '../jobs/running/job-environment.js';
import { KILL_WAIT_MS } from '../jobs/running/runs.js';
import { defaultMemoryPerCpuMiB } from '../jobs/scheduling/capacity.js';
import { formatDependency } from '../jobs/scheduling/dependencies.js';
import { DEFAULT_TIER, FAIR_SHARE_WEIGHT, partitionNamed, policyOf } from '../jobs/scheduling/partitions.js';
import { MAX_QUEUED_RECORDS } from '../jobs/scheduling/queue-room.js';
import { formatMiB } from './columns.js';
import { qosWeightOf } from './fair-share.js';
import type { GuestInvocation, SlurmDeps } from './invocation.js';
import {
  exitTextOf,
  inOrder,
  type Listed,
  licensesOf,
  partitionTextOf,
  priorityOf,
  reasonOf,
  selectJobs,
  startOf,
  uidOf,
} from './job-selection.js';
import { SLURM_VERSION } from './options.js';
import { listedReservationsOf, reservationEntryOf } from './reservation-listings.js';
import { featuresTextOf, type NodeInfo, nodeInfos, nodesNamed, shownPartitionsOf } from './sinfo.js';
import { eligibleOf, endOf, gresTextOf, indexesOf, tresOf } from './squeue-fields.js';
import { showInstant } from './time-format.js';

/** Lines of `Name=value`. Undefined values are left out. */
type Entry = Record<string, string | number | undefined>[];

/** @throws JobError */
export function show(
  deps: SlurmDeps,
  { env, user, manages }: GuestInvocation,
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
  if (is('licenses')) {
    const licenses = licenseEntries(deps).map((entry) => textOf(entry).trimEnd());
    return licenses.length > 0 ? licenses : ['No licenses configured in Slurm.'];
  }
  if (is('reservations')) {
    const all = listedReservationsOf(deps).filter(({ name }) => subject === undefined || name === subject);
    if (all.length > 0)
      return all.map((each) =>
        textOf(reservationEntryOf(deps, each, deps.people.viewerIn({ user, manages }))),
      );
    if (subject) throw new JobError(`Reservation ${subject} not found`, { prefix: '' });
    return ['No reservations in the system'];
  }
  if (is('partitions')) {
    const partitions = shownPartitionsOf(deps).filter(
      ({ name }) => subject === undefined || name === partitionNamed(policyOf(deps), subject)?.name,
    );
    if (partitions.length === 0) throw new JobError(`Partition ${subject} not found`, { prefix: '' });
    return partitions.map((partition) => textOf(partitionOf(deps, partition)));
  }
  if (is('nodes')) {
    const nodes = nodeInfos(deps).filter(
      ({ name }) => subject === undefined || nodesNamed(deps, parseHosts(subject)).includes(name),
    );
    if (nodes.length === 0) throw new JobError(`Node ${subject} not found`);
    return nodes.map((node) => textOf(nodeOf(node, shownPartitionsOf(deps))));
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
      UserId: `${submission.user}(${uidOf(listed)})`,
      GroupId: `${TASK_USER}(${TASK_UID})`,
      MCS_label: 'N/A',
    },
    {
      Priority: priorityOf(listed),
      Nice: job.nice ?? 0,
      Account: submission.account ?? '(null)',
      QOS: qosOf(submission),
    },
    { JobState: shownStateOf(job), Reason: reasonOf(listed), Dependency: formatDependency(job.dependency) },
    {
      Requeue: Number(!!submission.mayRequeue),
      Restarts: job.restarts ?? 0,
      BatchFlag: Number(!!files),
      Reboot: 0,
      ExitCode: exitTextOf(job),
    },
    {
      RunTime: formatDuration(elapsedMsOf(job) / 1_000),
      TimeLimit: formatDuration(job.limitSeconds),
      TimeMin: 'N/A',
    },
    { SubmitTime: showInstant(listed, submission.at), EligibleTime: showInstant(listed, eligibleOf(listed)) },
    {
      StartTime: showInstant(listed, startOf(listed)),
      EndTime: showInstant(listed, endOf(listed)),
      Deadline: 'N/A',
    },
    { Partition: partitionTextOf(listed) },
    {
      ReqNodeList: formatHosts(request.nodes ?? []) || '(null)',
      ExcNodeList: formatHosts(request.excludedNodes ?? []) || '(null)',
    },
    { NodeList: formatHosts(nodesOf(job)) },
    { BatchHost: job.run && hostOf(job.run.parts[0]!) },
    { NumNodes: size.parts, NumCPUs: size.cpus, NumTasks: request.ranks, 'CPUs/Task': request.cpusPerRank },
    { TRES: tresOf(listed) },
    {
      [request.memoryPerCpuMiB ? 'MinMemoryCPU' : 'MinMemoryNode']: formatMiB(
        request.memoryPerCpuMiB ?? request.memoryMiB ?? 0,
      ),
      MinTmpDiskNode: formatMiB(request.scratchMiB ?? 0),
    },
    {
      Features: request.constraint ?? '(null)',
      Prefer: request.preference,
      OverSubscribe: request.isExclusive ? 'NO' : 'OK',
      Contiguous: 0,
      Licenses: licensesOf(listed),
    },
    {
      TresPerNode: request.gpus && gresTextOf(request.gpus, request.gpuType),
      TresPerTask: request.gpusPerRank && gresTextOf(request.gpusPerRank, request.gpuType),
    },
    { Reservation: job.reservation },
    { Command: submission.command ?? '(null)' },
    { WorkDir: submission.cwd },
    { AdminComment: submission.notices?.join('; ') },
    { SystemComment: listed.scheduling.detailOf(job)?.toString() },
    { Comment: job.comment },
    { StdErr: files?.stderr },
    { StdIn: files?.stdin },
    { StdOut: files?.stdout },
  ];
}

const nodeOf = (node: NodeInfo, partitions: readonly Partition[]): Entry => [
  { NodeName: node.name },
  { CPUAlloc: node.takenCpus, CPUTot: node.cpus },
  { AvailableFeatures: featuresTextOf(node) },
  { ActiveFeatures: featuresTextOf(node) },
  { Gres: node.gres },
  { RealMemory: node.memoryMiB, AllocMem: node.takenMiB },
  { State: node.state.toUpperCase(), ThreadsPerCore: 1 },
  {
    Partitions:
      partitions.flatMap((each) => (isInPartition(each, node) ? each.name : [])).join(',') || undefined,
  },
  ...(node.cordon
    ? [{ Reason: `${node.cordon.reason} [${node.cordon.by}@${formatInstant(node.cordon.at)}]` }]
    : []),
];

function partitionOf(deps: SlurmDeps, partition: Partition): Entry {
  const nodes = nodeInfos(deps).filter((node) => isInPartition(partition, node));
  const { defaultMinutes, maxMinutes, projects, isDefault, priorityTier = DEFAULT_TIER } = partition;
  return [
    { PartitionName: partition.name },
    {
      AllowGroups: 'ALL',
      AllowAccounts: projects?.join(',') || 'ALL',
      AllowQos: partition.allowedQos?.join(',') || 'ALL',
    },
    {
      Default: isDefault ? 'YES' : 'NO',
      DefaultTime: defaultMinutes ? formatDuration(defaultMinutes * 60) : 'NONE',
      MaxNodes: partition.maxNodes ?? 'UNLIMITED',
      MaxTime: formatDuration(maxMinutes && maxMinutes * 60),
    },
    { Nodes: formatHosts(nodes.map(({ name }) => name)) || '(null)' },
    { PriorityTier: priorityTier },
    {
      State: partition.isClosed ? 'INACTIVE' : 'UP',
      TotalCPUs: nodes.reduce((sum, { cpus }) => sum + cpus, 0),
      TotalNodes: nodes.length,
    },
    { DefMemPerCPU: defaultMemoryPerCpuMiB(deps, partition.name) },
  ];
}

function licenseEntries({ spec, jobs: { table } }: SlurmDeps): Entry[] {
  const held = table
    .active()
    .filter(isRunning)
    .map((job) => new Map(Object.entries(table.submissionOf(job).request.licenses ?? {})));
  return (spec().linux?.queue?.licenses ?? []).map(({ name, count }) => {
    const used = held.reduce((sum, licenses) => sum + (licenses.get(name) ?? 0), 0);
    return [
      { LicenseName: name },
      { Total: count, Used: used, Free: Math.max(0, count - used), Reserved: 0, Remote: 'no' },
    ];
  });
}

function configOf(deps: SlurmDeps): string[] {
  const settings = {
    AccountingStorageType: 'accounting_storage/slurmdbd',
    AcctGatherNodeFreq: '0 sec',
    ClusterName: deps.spec().drvmName,
    DefMemPerCPU: defaultMemoryPerCpuMiB(deps),
    JobRequeue: 1,
    KillWait: `${KILL_WAIT_MS / 1_000} sec`,
    MaxArraySize: MAX_ARRAY_JOBS,
    MaxJobCount: MAX_QUEUED_RECORDS,
    MinJobAge: '300 sec',
    PriorityType: 'priority/multifactor',
    PriorityWeightFairShare: FAIR_SHARE_WEIGHT,
    PriorityWeightQOS: qosWeightOf(policyOf(deps)),
    // Toil polls at this interval.
    SchedulerTimeSlice: '1 sec',
    SelectType: 'select/cons_tres',
    SchedulerType: 'sched/backfill',
    SLURM_VERSION,
  };
  return [
    `Configuration data as of ${showInstant(deps, Date.now())}`,
    ...Object.entries(settings).map(([name, value]) => `${name.padEnd(23)} = ${value}`),
  ];
}
