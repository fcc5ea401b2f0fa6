/** Jobs as they are stored. New fields must be optional, or the journal's version must change. Times are in ms since 1970. */
import {
  JobRequest,
  JobState,
  type Localizable,
  LocalizableView,
  MAIN_PARTITION,
  msg,
  NORMAL_QOS,
  PREEMPTIBLE_QOS,
  reviveMessages,
  TaskAccount,
  textsFields,
} from '@drvs/contracts';
import { z } from 'zod';
import { type DetailCode, JobDetail, setDetail, withDetailCode } from './job-detail.js';
import { StoredSaveReason, withSaveCause } from './save-reason.js';

const ArrayBounds = z.object({ count: z.int(), min: z.int(), max: z.int(), step: z.int() });

/** What one `sbatch` has asked for. The jobs of an array share it. */
export const Submission = z.object({
  /** That of its first job record. */
  id: z.int(),
  /** `interactive`: of `srun` or `salloc`. `run`: of `drvs run`, or a service. */
  kind: z.enum(['batch', 'interactive', 'run']),
  user: z.string(),
  /** The id of the DRVS user or token. Absent for a shell of a shared account, and in releases up to 0.4. */
  personId: z.string().optional(),
  /** That person's, in a DRVM with personal accounts. */
  owner: TaskAccount.optional(),
  /** That person's admitted department at the submission. Absent for the department that owns the DRVM. */
  departmentId: z.string().optional(),
  requestKey: z.string().optional(),
  at: z.number(),
  /** What it counts against the limits of the queue and of the history. */
  weight: z.int(),
  request: JobRequest,
  cwd: z.string(),
  command: z.string().optional(),
  /** The name that it gave in a queue without partitions. Only filters such as `squeue -p` read it. */
  partition: z.string().optional(),
  /** Those in which it may start. Absent if the queue had none when it was submitted. */
  partitions: z.array(z.string()).optional(),
  /** In lower case. Absent for `normal`. */
  qos: z.string().optional(),
  account: z.string().optional(),
  /** `account` was one of the DRVM's projects at the submission, and its budget applies. */
  hasProject: z.boolean().optional(),
  /** The keys of that project and those above it, as they were then. If it is removed, the nearest of them takes the job. */
  projectKeys: z.array(z.string()).optional(),
  /** Patterns of file names. */
  stdin: z.string().optional(),
  stdout: z.string().optional(),
  stderr: z.string().optional(),
  openMode: z.enum(['append', 'truncate']).optional(),
  /** Sent so many seconds before the time limit. */
  warning: z.object({ signal: z.int(), seconds: z.int(), isToScript: z.boolean() }).optional(),
  mailTypes: z.array(z.string()).optional(),
  mayRequeue: z.boolean().optional(),
  /** It may run on room that other DRVMs lend. */
  isPreemptible: z.boolean().optional(),
  isSavedAtLimit: z.boolean().optional(),
  endsOnFailedDependency: z.boolean().optional(),
  array: z
    .object({
      ...ArrayBounds.shape,
      maxRunning: z.int().optional(),
      /** The earlier array of which this one repeats some elements. Its scripts see these bounds. */
      whole: ArrayBounds.optional(),
    })
    .optional(),
  /** The names of the software environments that were activated in its submitter's shell. */
  activated: z.array(z.string()).optional(),
  notices: z.array(z.string()).optional(),
  noticeTexts: z.array(LocalizableView).optional(),
  /** The task in which an interactive job's command waits. */
  callerPid: z.int().optional(),
  /** `request` was changed, so the variables of its payload are out of date. */
  isResized: z.boolean().optional(),
  service: z
    .object({
      name: z.string(),
      port: z.int().optional(),
      /** The key of the project whose members reach it. */
      projectKey: z.string().optional(),
      /** It keeps its name until its job has ended. */
      isRemoved: z.boolean().optional(),
    })
    .optional(),
  /** Of an entry of the crontab with this `key`. `line` is that of its command. */
  cron: z
    .object({
      key: z.string(),
      line: z.int(),
      schedule: z.string(),
      timeZone: z.string(),
      commandHash: z.string(),
    })
    .optional(),
  /** One of its jobs that have left the history did not complete. */
  hasForgottenFailure: z.boolean().optional(),
});
export type Submission = z.infer<typeof Submission>;

export const Dependency = z.object({
  /** One term suffices. */
  isAny: z.boolean(),
  terms: z.array(
    z.object({
      kind: z.enum(['after', 'afterany', 'afterok', 'afternotok', 'aftercorr', 'singleton']),
      job: z.string(),
      delayMinutes: z.int().optional(),
      /** Once it is decided. */
      isMet: z.boolean().optional(),
    }),
  ),
});
export type Dependency = z.infer<typeof Dependency>;

/** One of the two is 0. */
const Exit = z.object({ code: z.int(), signal: z.int() });
export type Exit = z.infer<typeof Exit>;

/** One `srun` within a job, or the command of `salloc`. */
const Step = z.object({
  /** Absent for `salloc`. */
  number: z.int().optional(),
  token: z.string(),
  callerPid: z.int(),
  name: z.string(),
  /** By part of the job. */
  ranks: z.array(z.int()),
  /** The part of each rank, if the user has laid them out. */
  layout: z.array(z.int()).optional(),
  cpusPerRank: z.int(),
  /** By part: the CPUs for which each rank sizes its threads, if it may use more than `cpusPerRank`. */
  threads: z.array(z.int()).optional(),
  /** It holds all CPUs of its parts, as a step without `--exact` does in Slurm. */
  isWhole: z.boolean().optional(),
  /** By part: the numbers of its own GPUs. Without this, it sees all of the job's. */
  gpus: z.array(z.array(z.int())).optional(),
  gpusPerRank: z.int().optional(),
  /** What it has asked for on each part, or for each CPU. With neither, it shares the job's memory and holds none. */
  memoryMiB: z.int().optional(),
  memoryPerCpuMiB: z.int().optional(),
  /** Tells its processes from those of other running steps, if it has a memory limit (native/step-memory.c). */
  memoryTag: z.int().optional(),
  /** How many processes the kernel had killed at the job's memory limit when it started. */
  earlierMemoryKills: z.int().optional(),
  isOverlapping: z.boolean(),
  /** It is the command of `salloc --quiet`. */
  isQuiet: z.boolean().optional(),
  /** Release 0.5.0 or an earlier one has started its ranks through `mpirun`. */
  isMpi: z.boolean(),
  startedAt: z.number(),
  /** Its own time limit, in the elapsed time of the job. */
  deadlineMs: z.number().optional(),
  /** The signals that `srun` is to pass on, by their position among all that it got. */
  signals: z.array(z.object({ position: z.int(), signal: z.int() })),
  endedAt: z.number().optional(),
  exit: Exit.optional(),
});
export type Step = z.infer<typeof Step>;

/** As in Slurm, the signal of a step that was killed at its own or its job's memory limit (native/ranks.c). */
export const OOM_SIGNAL = 125;

/** The name of a step that `ssh` has started. */
export const SSH_STEP = 'ssh';

/** One execution of a job, from its beginning. */
const Run = z.object({
  /** Its step servers ask for this. */
  key: z.string(),
  /** Absent if its submission names none. */
  partition: z.string().optional(),
  startedAt: z.number(),
  /** The first runs the script. `node` is where each was last seen. */
  parts: z.array(
    z.object({
      pid: z.int(),
      node: z.string(),
      ranks: z.int(),
      cpus: z.int(),
      memoryMiB: z.int(),
      gpus: z.int(),
    }),
  ),
  pausedMs: z.number(),
  pausedAt: z.number().optional(),
  /** The disk brake has stopped one of its tasks. */
  isBraked: z.boolean().optional(),
  /** Its tasks are stopped because its person lost access to the DRVM. */
  isHalted: z.boolean().optional(),
  /** The time that had elapsed when it was last saved at its time limit. Its limit counts from there. */
  savedAtMs: z.number().optional(),
  /** Its latest save, from before that begins. */
  save: StoredSaveReason.extend({
    /** Where it ran. */
    nodes: z.array(z.string()),
    /** By pid, while it is saved. A new primary corrects the tasks' records from this. */
    checkpoints: z.record(z.string(), z.uuid()).optional(),
    bytes: z.number().optional(),
    /** It was held because it could not be resumed. */
    hasFailed: z.boolean().optional(),
  })
    .overwrite(withSaveCause)
    .optional(),
  /** Sent while it was saved, and not yet delivered. */
  pendingSignals: z
    .array(z.object({ signal: z.int(), target: z.enum(['script', 'steps', 'all']) }))
    .optional(),
  isWarned: z.boolean().optional(),
  /** Once it is ending. `state` is what follows; without it, the exit decides. */
  stop: z.object({ at: z.number(), state: JobState.optional() }).optional(),
  exit: Exit.optional(),
  /** Those that run, and the latest that have ended. */
  steps: z.array(Step),
  nextStep: z.int(),
  /** The task of its script has a step server too. */
  servesSteps: z.boolean().optional(),
  /** Of `salloc --no-shell`, once it is granted: no command holds it. */
  isDetached: z.boolean().optional(),
  cpuMs: z.number(),
  /** The highest sample, without the file cache. */
  peakBytes: z.number(),
  /** Between the samples too, and with the file cache. */
  kernelPeakBytes: z.number().optional(),
  /** A process was killed for lack of memory, and the job's output says so. */
  hasMemoryKills: z.boolean().optional(),
  usedMiBSeconds: z.number().optional(),
  /** Its use over its elapsed time, packed by `job-profile.ts`. */
  profile: z.object({ stepMs: z.int(), points: z.string() }).optional(),
  /** The latest, by elapsed time. Without `to`, it was saved. */
  moves: z.array(z.object({ atMs: z.number(), from: z.string(), to: z.string().optional() })).optional(),
});
export type Run = z.infer<typeof Run>;

/** A job, or several of an array that have not started. */
export const Job = z
  .object({
    id: z.int(),
    submission: z.int(),
    /** In an array. Descending, so that the next to start is last. */
    indexes: z.array(z.int()).optional(),
    /** The record whose indexes these were. That one is not written again for it. */
    splitFrom: z.int().optional(),
    state: JobState,
    name: z.string(),
    /** Set once it has been renamed. As in Slurm, SLURM_JOB_NAME and `%x` keep this name. */
    submittedName: z.string().optional(),
    comment: z.string().optional(),
    limitSeconds: z.int().optional(),
    nice: z.int().optional(),
    /** As a manager has set it. `isLowered`: the job's own priority was higher then. */
    priority: z.object({ value: z.int(), isLowered: z.boolean() }).optional(),
    /** The key of the project in whose branch a coordinator has put it first. */
    firstIn: z.string().optional(),
    /** The name of the advance reservation that it starts in. */
    reservation: z.string().optional(),
    isHeld: z.boolean().optional(),
    /** Set with `isHeld` while a manager holds the job. `coversUserHold`: it also has a hold that its owner may release. */
    adminHold: z
      .object({
        coversUserHold: z.boolean(),
        /** For a coordinator's hold, the key of their project. */
        project: z.string().optional(),
      })
      .optional(),
    /** What a manager has decided and the owner may not undo: `cancel`, `size`, or a setting of `scontrol update`. */
    decided: z.array(z.string()).optional(),
    notBefore: z.number().optional(),
    dependency: Dependency.optional(),
    restarts: z.int().optional(),
    /** Those of its restarts that the end of a loan, or the start of a reservation, has caused. */
    recalls: z.int().optional(),
    /** Of a service, once a run has ended. */
    upkeep: z
      .object({
        /** How many runs in a row have been short. */
        quickEnds: z.int(),
        /** While it restarts ahead of the queue: how long it has run since it last waited for its turn. */
        keptMs: z.number().optional(),
        /** The tasks of its latest runs, which have its log. */
        pids: z.array(z.int()),
      })
      .optional(),
    ...JobDetail.shape,
    /** The task that waits with it: that of `drvs run`, or one that was saved. */
    pid: z.int().optional(),
    run: Run.optional(),
    endedAt: z.number().optional(),
  })
  .overwrite(withDetailCode);
export type Job = z.infer<typeof Job>;

export const hasEnded = ({ endedAt }: Job): boolean => endedAt !== undefined;
export const isRunning = ({ state }: Job): boolean => state === 'RUNNING' || state === 'COMPLETING';
/** It waits in the queue, to continue from its checkpoints. */
export const isSaved = ({ state, run }: Job): boolean => state === 'PENDING' && run !== undefined;
/** The detail of a job that was not saved before its loan ended. */
export const requeuedAtRecall = (why: Localizable): Localizable =>
  msg`requeued at the recall of its borrowed memory: ${why}`;
export const isRecalled = (job: Job): boolean => isSaved(job) && job.run!.save?.cause === 'recall';
export const qosOf = ({ qos, isPreemptible }: Pick<Submission, 'qos' | 'isPreemptible'>): string =>
  qos ?? (isPreemptible ? PREEMPTIBLE_QOS : NORMAL_QOS);
/** The one in which it has started, or else those that it waits for. */
export const partitionNamesOf = (
  { run }: Pick<Job, 'run'>,
  { partitions }: Pick<Submission, 'partitions'>,
): string[] => (run ? [run.partition ?? MAIN_PARTITION] : (partitions ?? [MAIN_PARTITION]));
/** A drain or a reservation has saved it, and it does not run again yet. */
export const isDisplaced = ({ run }: Job): boolean =>
  (run?.save?.cause === 'drain' || run?.save?.cause === 'reservation') &&
  run.save.checkpoints !== undefined &&
  !run.stop;
/** Its job is requeued whenever it ends, unless it is cancelled. */
export const repeats = ({ service, cron }: Pick<Submission, 'service' | 'cron'>): boolean =>
  (service ?? cron) !== undefined;
export const isStopped = ({ state, run }: Job): boolean =>
  state === 'RUNNING' && (run!.isBraked ?? run!.isHalted) === true;
/** Accounting keeps RUNNING for a stopped job, as workflow tools take other states there for its end. */
export const shownStateOf = (job: Job): JobState | 'STOPPED' => (isStopped(job) ? 'STOPPED' : job.state);
export const countOf = ({ indexes }: Job): number => indexes?.length ?? 1;
export const hostOf = ({ pid }: { pid: number }): string => `task-${pid}`;

export const instant = (at: number | undefined): string | null =>
  at === undefined ? null : new Date(at).toISOString();

/** Where it runs, or ran last. */
export const nodesOf = ({ state, run }: Job): string[] =>
  state === 'PENDING' ? [] : [...new Set(run?.parts.map(({ node }) => node))].sort();

/** As a shell reports it. */
export const exitCodeOf = ({ run }: Job): number | null =>
  run?.exit ? (run.exit.signal ? 128 + run.exit.signal : run.exit.code) : null;

/** Places a hold that the job's owner may release, unless a manager holds the job too. */
export function holdForOwner(job: Job, detail?: Localizable, code?: DetailCode): void {
  Object.assign(job, {
    isHeld: true,
    adminHold: job.adminHold && { ...job.adminHold, coversUserHold: true },
  });
  if (detail !== undefined) setDetail(job, detail, code);
}

export const elapsedMsOf = ({ run, endedAt }: Job): number =>
  run ? Math.max(0, (run.pausedAt ?? endedAt ?? Date.now()) - run.startedAt - run.pausedMs) : 0;

/** Until its time limit; negative after it. */
export const leftMsOf = (job: Job): number =>
  (job.limitSeconds ?? Number.POSITIVE_INFINITY) * 1_000 + (job.run?.savedAtMs ?? 0) - elapsedMsOf(job);

/** What it has, or else what it asks for. */
export function sizeOf(
  { run }: Pick<Job, 'run'>,
  { request }: Pick<Submission, 'request'>,
): Record<'parts' | 'cpus' | 'memoryMiB' | 'gpus', number> {
  if (run) {
    const sum = (name: 'cpus' | 'memoryMiB' | 'gpus'): number =>
      run.parts.reduce((all, part) => all + part[name], 0);
    return { parts: run.parts.length, cpus: sum('cpus'), memoryMiB: sum('memoryMiB'), gpus: sum('gpus') };
  }
  const { ranks, minParts: parts, memoryMiB = 0, memoryPerCpuMiB = 0, gpus = 0, gpusPerRank = 0 } = request;
  const cpus = ranks * request.cpusPerRank;
  return {
    parts,
    cpus,
    memoryMiB: memoryMiB * parts + memoryPerCpuMiB * cpus,
    gpus: gpus * parts + gpusPerRank * ranks,
  };
}

export const noticesOf = ({
  notices,
  noticeTexts,
}: Pick<Submission, 'notices' | 'noticeTexts'>): Localizable[] => reviveMessages(notices, noticeTexts);

export function addNotice(
  submission: Pick<Submission, 'notices' | 'noticeTexts'>,
  notice: Localizable,
): void {
  Object.assign(submission, textsFields('notice', [...noticesOf(submission), notice]));
}
