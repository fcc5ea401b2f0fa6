/** The job queue of a DRVM, as its primary serves it. (jobs.ts is about the work that the API gives to agents.) */
import { z } from 'zod';
import { JobHistoryMethods, PartitionLoad } from './job-history.js';
import { JobLoanMethods } from './job-loans.js';
import { JobReport, JobScript } from './job-report.js';
import type { ContainerContracts } from './method-contract.js';
import { ProjectCharge } from './projects.js';
import { UnsavableJob } from './reservations.js';
import { LocalizableView } from './views/common.js';

export const MAX_JOB_SCRIPT_BYTES = 512 * 1024;
/** Of each slice, so that a shell and `squeue` can run beside a full queue. Tasks outside jobs use half of it before they count. */
export const KEPT_FROM_JOBS_MIB = 32;

/** Slurm's names. */
export const JobState = z.enum([
  'PENDING',
  'RUNNING',
  'COMPLETING',
  'COMPLETED',
  'FAILED',
  'CANCELLED',
  'TIMEOUT',
  'OUT_OF_MEMORY',
  'NODE_FAIL',
]);
export type JobState = z.infer<typeof JobState>;

/** A manager's `hold` binds the job's owner, and `uhold` does not. `top` puts a waiting job first, and `untop` undoes that. */
export const JobAction = z.enum(['cancel', 'hold', 'release', 'requeue', 'uhold', 'top', 'untop']);
export type JobAction = z.infer<typeof JobAction>;

export const JobStream = z.enum(['stdout', 'stderr']);

/** What a job asks for. Its ranks (Slurm's "tasks") are grouped into parts (Slurm's "nodes"), and each part runs on one slice. */
export const JobRequest = z.object({
  ranks: z.int(),
  cpusPerRank: z.int(),
  minParts: z.int(),
  maxParts: z.int(),
  maxRanksPerPart: z.int().optional(),
  /** Of each part. With neither this nor `memoryPerCpuMiB`, a part gets all that is free on its slice. */
  memoryMiB: z.int().optional(),
  memoryPerCpuMiB: z.int().optional(),
  /** Of each part. */
  gpus: z.int().optional(),
  gpusPerRank: z.int().optional(),
  /** Each part takes all CPUs of a slice that has no other job. */
  isExclusive: z.boolean().optional(),
  /** Of each part. */
  scratchMiB: z.int().optional(),
  /** By name. */
  licenses: z.record(z.string(), z.int()).optional(),
  /** The nodes of its first parts. */
  nodes: z.array(z.string()).optional(),
  excludedNodes: z.array(z.string()).optional(),
  /** An expression of features that each of its nodes must have. */
  constraint: z.string().optional(),
  /** The same, for nodes that it takes if they have room. */
  preference: z.string().optional(),
  gpuType: z.string().optional(),
});
export type JobRequest = z.infer<typeof JobRequest>;

export const JobRow = z
  .object({
    id: z
      .string()
      .describe('12, an element of an array such as 12_3, or several waiting ones such as 12_[4-9]')
      .meta({ example: '12' }),
    number: z.int().describe('Unique in its DRVM'),
    count: z.int().describe('How many jobs this row stands for'),
    name: z.string(),
    user: z.string(),
    comment: z.string().nullable(),
    partition: z
      .string()
      .optional()
      .describe('The one that it runs in, or those that it waits for, separated by commas'),
    qos: z.string().optional(),
    reservation: z.string().optional(),
    constraint: z.string().optional().describe('The features that its nodes must have'),
    gpuType: z.string().optional(),
    isFavoured: z.boolean().optional().describe('A manager or a coordinator has put it ahead of its turn'),
    state: z
      .enum([...JobState.options, 'STOPPED'])
      .describe('STOPPED: its disk is full or its user has lost access, and it continues when that changes'),
    reason: z
      .string()
      .nullable()
      .describe("Why it waits or is stopped, in Slurm's terms, such as Resources, Priority or Dependency"),
    detail: z.string().nullable().describe('What made it fail, stop or go back to the queue'),
    detailText: LocalizableView.optional().describe('The detail, for translation'),
    notices: z.array(z.string()).describe('About options that have no effect here'),
    noticeTexts: z.array(LocalizableView).optional().describe('The notices, for translation'),
    submittedAt: z.string(),
    expectedStartAt: z.string().nullable().describe('If the jobs ahead of it use up their time limits'),
    startedAt: z.string().nullable(),
    endedAt: z.string().nullable(),
    elapsedSeconds: z.int().describe('Without the time for which it was moving, stopped, suspended or saved'),
    timeLimitSeconds: z.int().nullable(),
    cpus: z.int().describe('Requested, on all its nodes together'),
    memoryMiB: z.int().describe('Requested, on all its nodes together'),
    gpus: z.int(),
    usedCpuSeconds: z.number(),
    peakMemoryMiB: z.int().describe('Sampled every second'),
    nodes: z.array(z.string()),
    pids: z.array(z.int()).describe('Of its tasks'),
    restarts: z.int().describe('How often it was requeued to run from its beginning'),
    exitCode: z.int().nullable(),
    signal: z.string().nullable(),
    stdout: z.string().nullable().describe('The path of its output file'),
    stderr: z.string().nullable(),
  })
  .describe('A job in the queue of a DRVM');
export type JobRow = z.infer<typeof JobRow>;

const Words = z.array(z.string().max(65_536)).max(1_024);

export const SubmitJob = z.object({
  script: z.string().max(MAX_JOB_SCRIPT_BYTES).optional().describe('The text of the script'),
  path: z
    .string()
    .min(1)
    .max(4_096)
    .optional()
    .describe('Of the script in the DRVM; only its name if `script` is given'),
  directory: z
    .string()
    .max(4_096)
    .startsWith('/', 'a path inside the DRVM begins with /')
    .optional()
    .describe('In which sbatch runs. Default: your home, or with `like` that of the earlier job'),
  options: Words.default([])
    .describe("sbatch's options, which override the script's directives")
    .meta({ example: ['--mem=1G'] }),
  args: Words.default([]).describe('For the script'),
  like: z
    .string()
    .max(65_536)
    .optional()
    .describe(
      'One of your earlier jobs, whose script, arguments, options, directory and environment are the defaults. Elements of an array, such as 12_3 or 12_[3,7], are submitted without the others',
    ),
  requestKey: z.string().max(200).optional().describe('The same key twice submits one job'),
});
export type SubmitJob = z.infer<typeof SubmitJob>;

export const JobFilter = z.object({
  phase: z.enum(['active', 'ended']).optional(),
  user: z.string().max(255).optional(),
  state: JobRow.shape.state.optional().describe('Only the jobs in this state'),
  array: z.coerce.number().int().min(1).optional().describe('Only the elements of the array with this id'),
  search: z
    .string()
    .max(255)
    .optional()
    .describe('Only the jobs that have each of these words in their id, name, user or DRVM'),
});
export type JobFilter = z.infer<typeof JobFilter>;

export const JobUsage = z
  .object({
    month: z.string().describe('In UTC').meta({ example: '2026-03' }),
    user: z.string(),
    runs: z.int().describe('Those that ended in it'),
    cpuHours: z.number().describe('Reserved, including running jobs'),
    usedCpuHours: z.number(),
    memoryGiBHours: z.number().describe('Reserved'),
    gpuHours: z.number(),
  })
  .describe("What one person's jobs took of a DRVM in a month");
export type JobUsage = z.infer<typeof JobUsage>;

/** What one person's work took on one day for one project. The figures only grow. */
export const DailyUsage = JobUsage.omit({ month: true }).extend({
  /** In UTC. */
  day: z.iso.date(),
  /** Empty for work outside the queue, and for jobs without `--account`. */
  project: z.string(),
  usedMemoryGiBHours: z.number(),
  /** The admitted department that is charged. Absent for the department that owns the DRVM. */
  departmentId: z.string().optional(),
});
export type DailyUsage = z.infer<typeof DailyUsage>;
export const DAILY_USAGE_PAGE = 1_000;

export const JobOutput = z.object({
  text: z.string().describe('The last 256 KiB; bytes that are not UTF-8 become U+FFFD'),
  bytes: z.number().describe('The size of the whole'),
});
export type JobOutput = z.infer<typeof JobOutput>;

/** In a primary's status. */
export const JobCounts = z.object({
  /** Those that run, or will without anybody's help. */
  active: z.int32().min(0),
  /** Those that lack only resources. */
  waiting: z.int32().min(0),
  /** When `job.dailyUsage` last changed, in ms since 1970. */
  usageAt: z.number().optional(),
  /** Changes when `job.listUncopied` has more. Absent, like `partitions`, in a queue that has never been used. */
  historyMark: z.string().max(200).optional(),
  partitions: z.array(PartitionLoad).optional(),
});
export type JobCounts = z.infer<typeof JobCounts>;

export const UnfitJob = z.object({ job: z.int(), name: z.string(), user: z.string() });
export type UnfitJob = z.infer<typeof UnfitJob>;

/** Room that the queue keeps free for tasks that are about to move. */
export const RoomClaim = z.object({
  /** No job starts or continues on these nodes. */
  closed: z.array(z.string()),
  /** The tasks that are still on `from` (all, or `pids`) also count on `to`, or without it wherever they fit. */
  arrivals: z.array(
    z.object({ from: z.string(), to: z.string().optional(), pids: z.array(z.int()).optional() }),
  ),
});
export type RoomClaim = z.infer<typeof RoomClaim>;

/** How a slice is emptied. Each of its tasks is in exactly one list. */
export const JobDrainPlan = z.object({
  /** Some may need the room that the saves free. */
  moves: z.array(z.object({ pid: z.int(), to: z.string() })),
  /** In the order to perform. A job on another node is saved to make room for a move. */
  saves: z.array(
    z.object({ job: z.int(), name: z.string(), user: z.string(), pids: z.array(z.int()), bytes: z.number() }),
  ),
  waits: z.array(z.object({ pid: z.int(), reason: z.string(), reasonText: LocalizableView.optional() })),
});
export type JobDrainPlan = z.infer<typeof JobDrainPlan>;

export const SavedJob = z.object({
  job: z.int(),
  /** `held`: it failed to resume and keeps its checkpoint. */
  state: z.enum(['waiting', 'resuming', 'held']),
  detail: z.string().optional(),
});
export type SavedJob = z.infer<typeof SavedJob>;

const Submitted = SubmitJob.extend({ user: z.string(), personId: z.string().optional() });
const OfJob = z.object({ job: z.string().max(65_536) });

export const JobMethods = {
  ...JobHistoryMethods,
  ...JobLoanMethods,
  'job.submit': {
    policy: { rights: 'account', retry: 'with-key', route: 'primary', feature: 'slurmJobs' },
    params: Submitted.omit({ like: true }),
    result: JobRow,
  },
  /** A method of its own, because an earlier release would ignore `like`. */
  'job.submitLike': {
    policy: { rights: 'account', retry: 'with-key', route: 'primary', feature: 'slurmJobs' },
    params: Submitted.required({ like: true }),
    result: JobRow,
  },
  /** Newest first, below the number `before`. */
  'job.list': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: JobFilter.extend({ before: z.int().nullable(), limit: z.int().min(1) }),
    result: z.array(JobRow),
  },
  /** For a backup: the body is a page of the submissions after the id `after`. `next` continues it. */
  'job.export': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['keepsFiles', 'returnsBody', 'routine'],
    params: z.object({ after: z.int().min(0) }),
    result: z.object({
      jobs: z.int().min(0),
      next: z.int().optional(),
      /** The submissions that were left out, because their scripts are missing or damaged. */
      lost: z.array(z.int()),
    }),
  },
  /** Restores the page of `job.export` in the body, between `archive.write` and `archive.commitImport`. */
  'job.import': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({}),
    result: z.object({ held: z.int().min(0) }),
  },
  'job.show': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: OfJob,
    result: JobRow,
  },
  'job.report': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: OfJob,
    result: JobReport,
  },
  'job.script': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: OfJob.extend({ user: z.string() }),
    result: JobScript,
  },
  'job.output': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: OfJob.extend({ stream: JobStream }),
    result: JobOutput,
  },
  'job.control': {
    policy: { rights: 'person', retry: 'unsafe', route: 'primary', feature: 'slurmJobs' },
    tags: ['controlOnly'],
    params: OfJob.extend({ action: JobAction, user: z.string() }),
    result: JobRow,
  },
  'job.usage': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({}),
    result: z.array(JobUsage),
  },
  /** A page of the rows from the day `from` on. A shorter one is the last. */
  'job.dailyUsage': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({ from: z.iso.date(), offset: z.int().min(0) }),
    result: z.array(DailyUsage),
  },
  'job.projectCharges': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({}),
    result: z.array(ProjectCharge),
  },
  /** The waiting jobs that fit the DRVM now, and would not once `node` has left it and the others have grown by `gains`. */
  'job.listUnfit': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({
      node: z.string(),
      gains: z.array(z.object({ node: z.string(), cpuMilli: z.number(), memoryMiB: z.number() })),
    }),
    result: z.array(UnfitJob),
  },
  /** The running jobs that a new reservation could not take off their nodes. */
  'job.listUnsavable': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({}),
    result: z.array(UnsavableJob),
  },
  /** Requeues the running jobs that have a task on the node, and may be requeued. Returns their numbers. */
  'job.requeueOn': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({ node: z.string() }),
    result: z.array(z.int()),
  },
  /** Ends those of these tasks that are on the node. Their jobs are requeued, or cancelled if they do not allow that. */
  'job.endTasksOn': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({ node: z.string(), pids: z.array(z.int()) }),
    result: z.object({}),
  },
  /** The pids of the tasks that `job.requeueOn` would end. */
  'job.previewRequeue': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({ node: z.string() }),
    result: z.array(z.int()),
  },
  /** Sets or renews the claim with this key. A duration of 0 ends it. A new primary has no claims. */
  'job.reserve': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: RoomClaim.extend({ key: z.string().max(200), durationMs: z.int().min(0).max(60_000) }),
    result: z.object({}),
  },
  /**
   * Changes nothing. `targets` are the nodes with a compatible CPU; the default is all nodes. With `isForced`, the slice leaves
   * in any case: no task is checked or saved, and each gets a target even if no target has room for it.
   */
  'job.planDrain': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({
      node: z.string(),
      saves: z.boolean(),
      targets: z.array(z.string()).optional(),
      isForced: z.boolean().optional(),
    }),
    result: JobDrainPlan,
  },
  /**
   * Saves all of a job's tasks to the pool, or fails and leaves them running. A repeated call joins the save in
   * progress. `bytes` is 0 if the job has ended. `reason` is shown after "saved for", as in "the maintenance of n1".
   */
  'job.save': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({ job: z.int(), reason: z.string().max(500), reasonText: LocalizableView.optional() }),
    result: z.object({ bytes: z.number() }),
  },
  /** After a drain that has failed: continues saved jobs where they were, also on a cordoned node. The result has those whose room was free. */
  'job.resumeInPlace': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: z.object({ jobs: z.array(z.int()) }),
    result: z.array(z.int()),
  },
  /** What the withdrawal of an admitted department would stop. `otherTasks` are those outside the queue. */
  'job.countOfDepartment': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({ departmentId: z.string() }),
    result: z.object({ running: z.int(), waiting: z.int(), otherTasks: z.int() }),
  },
  /** The jobs that `job.save` saved and that do not run again yet. */
  'job.saved': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: z.object({}),
    result: z.array(SavedJob),
  },
} as const satisfies ContainerContracts;
