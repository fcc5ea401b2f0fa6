import {
  ApplicationJob,
  causeOfStoredReason,
  ExitStatus,
  LocalizableView,
  Reservation,
  TaskAccount,
  TaskContainer,
} from '@drvs/contracts';
import { z } from 'zod';
import { type EndReason } from '../../processes/ending.js';

/** What a task needs to start again. */
export const StoredCommand = z.object({
  argv: z.array(z.string()),
  env: z.record(z.string(), z.string()),
  cwd: z.string(),
  stdin: z.boolean(),
  terminals: z.array(z.enum(['stdin', 'stdout', 'stderr'])).optional(),
});

/** How far a task had printed at a periodic checkpoint (repeated-output.ts). */
export const OutputMark = z.object({
  /** In its log, the offsets from which each stream's text is later than the checkpoint. */
  stdout: z.number(),
  stderr: z.number(),
  /** The bytes that had arrived from its init, by the init's own count. */
  received: z.number().optional(),
  /** The later ranges of the log that DRVS has written itself. */
  notices: z.array(z.tuple([z.number(), z.number()])),
});
export type OutputMark = z.infer<typeof OutputMark>;

/** One stream's text between two offsets of a task's log. */
export const OutputRange = z.object({
  stream: z.enum(['stdout', 'stderr']),
  start: z.number(),
  end: z.number(),
});
export type OutputRange = z.infer<typeof OutputRange>;

/** A row of the task table, as it is stored. New fields must be optional, or the journal's version must change. */
export const TaskRecord = z.object({
  pid: z.int().min(1),
  /** The task whose `on` command started it, or 0. */
  ppid: z.int(),
  slot: z.int(),
  /** The container index of its node. */
  index: z.int(),
  /** The name of that node, which may have left the DRVM since. */
  node: z.string(),
  /** The node that it is migrating to, where a copy of it may exist. */
  target: z.int().optional(),
  /** With `target`: only the copy on `index` can have run since the move began. Release 0.2.0 did not ensure that. */
  isMoveResumable: z.boolean().optional(),
  /** As `ps` shows it. */
  command: z.string(),
  startedAt: z.number(),
  requestKey: z.string().optional(),
  stdinPath: z.string().optional(),
  temporaryFiles: z.array(z.string()).optional(),
  /** Present if it starts again when its node is lost. */
  restart: StoredCommand.optional(),
  /** Why it was lost, while it waits to start again. */
  lost: z.string().optional(),
  /** The `ExitCause` of `lost`. Releases up to 0.5 store none. */
  lostCause: z.string().optional(),
  console: z
    .object({
      number: z.int(),
      rows: z.int(),
      columns: z.int(),
      isTerminal: z.boolean(),
      /** Its node was chosen by the user, so it joins a login task on that node. */
      isPlaced: z.boolean().optional(),
    })
    .optional(),
  checkpoints: z
    .object({
      everySeconds: z.int(),
      /** One of release 0.5.0 has no `output`. That follows from the `outputBase` of the run that it has saved. */
      last: z
        .object({
          id: z.uuid(),
          at: z.number(),
          output: OutputMark.optional(),
          outputBase: z.number().optional(),
        })
        .optional(),
      /** The attempts since `last`, and why the latest failed. */
      failures: z
        .object({ count: z.int(), reason: z.string(), reasonText: LocalizableView.optional() })
        .optional(),
      /** Why it does not resume from `last` until its owner allows that. */
      held: z.string().optional(),
      heldText: LocalizableView.optional(),
      /** Its owner has done so, for one resume. */
      isReleased: z.boolean().optional(),
      /** It has resumed, and its output is being compared with the lost run's. A stored `outputBase` may be outdated meanwhile. */
      isRepeating: z.boolean().optional(),
    })
    .optional(),
  /** What lost runs have printed, and a later run has replaced. It is read as standard error. */
  superseded: z.array(OutputRange).optional(),
  /** Its checkpoint while the DRVM is suspended; `stops` as in the spec then, and its LiveState. */
  suspended: z
    .object({
      id: z.uuid(),
      stops: z.int(),
      live: z.unknown(),
      /** Why it could not resume with the other tasks. */
      postponed: z.string().optional(),
    })
    .optional(),
  /** Why it cannot migrate. */
  pinned: z.string().optional(),
  pinnedText: LocalizableView.optional(),
  /** With `pinned`: the obstacle is a refusal of CRIU, which only a move can check again. */
  isRefusedByCriu: z.boolean().optional(),
  /** Processes of it were stopped at the disk limit, and wait for SIGCONT. */
  isBraked: z.boolean().optional(),
  /** It was stopped because its person lost access to the DRVM. */
  isHalted: z.boolean().optional(),
  /** The memory limit has killed one of its processes. */
  hasMemoryKills: z.boolean().optional(),
  /** It ran on a loan, and was killed to take that memory back. */
  isReclaimed: z.boolean().optional(),
  /** Used by its containers that are gone. */
  cpuMs: z.number(),
  /** The bytes of output that it had written when the record was stored. */
  outputEnd: z.number().optional(),
  /** It is a run that has printed without an attached client. Its output is kept whole, and counts toward the disk limit. */
  keepsOutput: z.boolean().optional(),
  /** The offset in its log of its present init's first byte. Unknown until a restored init has connected. */
  outputBase: z.number().optional(),
  /** Present if it was started for an attached client. `inputEnd`: the length of its input, once the client has ended that. */
  attached: z.object({ stdin: z.boolean(), inputEnd: z.number().optional() }).optional(),
  /** The person who started it, or its ancestor. */
  user: z.string().optional(),
  /** The id of that person, who gets the mail of the jobs that the task submits. */
  personId: z.string().optional(),
  /** That person's, in a DRVM with personal accounts. */
  account: TaskAccount.optional(),
  /** `manager`: its commands have a manager's rights while its person has them. `limited`: a limited token has started it. */
  rights: z.enum(['manager', 'limited']).optional(),
  /** Of a person's login task: what a session must begin with. */
  loginKey: z.string().optional(),
  /** The application that it serves. */
  application: z.string().optional(),
  /** The version of the software environment with which that application has started; null for none. */
  environment: z.uuid().nullable().optional(),
  /** The names of the software environments that its shells have activated. */
  activated: z.array(z.string()).optional(),
  /** Of an application of the site, as it was defined when this instance started. */
  siteApplication: z
    .object({ title: z.string(), port: z.int(), startSeconds: z.int().optional() })
    .optional(),
  /** What its application asked of the job queue. */
  applicationJob: z.object(ApplicationJob.shape).optional(),
  job: z.int().optional(),
  /** The name of the service that it runs. */
  service: z.string().optional(),
  reservation: Reservation.optional(),
  container: TaskContainer.optional(),
  /** The digests of the images that its containers may use. The pool keeps them. */
  images: z.array(z.string()).optional(),
  /** While it waits in the job queue, on no node: before its start, or saved in this checkpoint. */
  queued: z.object({ checkpoint: z.uuid().optional() }).optional(),
  /** Its job's record stands for the events of its start and its regular end. */
  isSilent: z.boolean().optional(),
  /** A failure or a stop is ending it, whatever its exit code. */
  isInterrupted: z.boolean().optional(),
  endedAt: z.number().optional(),
  ending: ExitStatus.optional(),
});
export type TaskRecord = z.infer<typeof TaskRecord>;

/** Why a lost task waits to start again. @param more is added to the words */
export const lossOf = ({ lost, lostCause }: TaskRecord, more = ''): EndReason => ({
  reason: lost + more,
  cause: lostCause ?? causeOfStoredReason(lost),
});
