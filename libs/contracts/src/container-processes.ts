/** The processes of a DRVM, and the methods that start, watch and move them. */

import { z } from 'zod';
import { Attach, SupersededOutput } from './attachment.js';
import { ExitStatus } from './exit-status.js';
import { MoveCheck } from './linux-checkpoint.js';
import type { ContainerContracts } from './method-contract.js';
import { NodeRule } from './queue-policy.js';
import { LocalizableView } from './views/common.js';

/** The DVOS processes as `ps` shows them. */
export const ProcessRow = z.object({
  pid: z.int(),
  ppid: z.int(),
  /** The node's name. */
  node: z.string(),
  state: z.enum(['starting', 'running', 'waiting', 'stopped', 'migrating', 'zombie']),
  cpuMs: z.number(),
  memoryBytes: z.number(),
  command: z.string(),
  endpoint: z.int(),
  startedAt: z.string(),
  exitCode: z.int().nullable(),
  signal: z.string().nullable(),
  pinned: z.string().optional().describe('Why it cannot be migrated; absent if it can'),
  pinnedText: LocalizableView.optional().describe('Why it cannot be migrated, for translation'),
  replicaGroup: z
    .string()
    .optional()
    .describe('Those of one group are copies, and belong on different nodes'),
  account: z.string().optional().describe('The personal account that it runs as'),
  job: z.int().optional().describe('The number of the job that it belongs to'),
  nodeRule: NodeRule.optional().describe('Absent unless its job is restricted to some nodes'),
  reservedBytes: z.number().optional().describe('The memory that its job holds for it'),
  // Only a primary of release 0.5.0 reports it.
  movesWith: z
    .int()
    .optional()
    .describe('Of a container in a job: the pid of the task with which it migrates'),
  checkpoints: z
    .object({
      everySeconds: z.int(),
      lastAt: z.string().nullable().describe('When the checkpoint that it would resume from was taken'),
      failure: z.string().nullable().describe('Why the latest attempt failed; null if it did not'),
      failureText: LocalizableView.optional().describe('The failure, for translation'),
      held: z
        .string()
        .nullable()
        .optional()
        .describe(
          'Why it does not resume by itself. SIGCONT resumes it, and it then repeats its work since `lastAt`',
        ),
      heldText: LocalizableView.optional().describe('Why it is held, for translation'),
    })
    .optional()
    .describe('Absent unless it takes periodic checkpoints'),
  replication: z
    .object({
      state: z
        .enum(['protected', 'unprotected', 'recovering'])
        .describe('Whether it would survive the loss of its node'),
      backupNode: z.string().nullable().describe('The node that holds its checkpoint and log'),
    })
    .optional()
    .describe('Absent unless the process is replicated'),
});
export type ProcessRow = z.infer<typeof ProcessRow>;

/** The memory that a slice must have for it. */
export const committedBytes = (row: Pick<ProcessRow, 'memoryBytes' | 'reservedBytes'>): number =>
  row.reservedBytes ?? row.memoryBytes;

export const StartProcess = z.object({
  /** A path inside the DRVM; for native programs, also a command in the PATH. */
  program: z.string().min(1).max(4096),
  /** argv[1..]; argv[0] is `name`, or the program's path. */
  args: z.array(z.string().max(131_072)).max(4096).default([]),
  name: z.string().max(4096).optional(),
  env: z.record(z.string(), z.string()).default({}),
  directories: z
    .array(z.object({ path: z.string().min(1), as: z.string().min(1) }))
    .max(64)
    .optional()
    .meta({
      description:
        'Directories of the DRVM opened to it as WASI preopens; by default `/`, if it imports a call that could use it.',
      example: [{ path: '/', as: '/' }],
    }),
  /** A file of the DRVM that is its standard input; without it, standard input is empty. */
  stdinPath: z.string().nullable().default(null),
  /** A node's name; without it the DRVM chooses. */
  node: z.string().nullable().default(null),
  /** Names of nodes that are not to be chosen; they take nothing new. */
  avoid: z.array(z.string()).max(1024).default([]),
  /** When its node is lost it begins again on another, from its beginning, under the same pid. */
  restart: z.boolean().default(false),
  replicate: z.boolean().optional().meta({
    description:
      'Keep a backup of the process and its children on another node, where they continue if their node is lost. Needs a mol DRVM with replicas. Default: the setting of the DRVM.',
  }),
  checkpointEverySeconds: z.int().min(1).max(604_800).optional().meta({
    description:
      'In a linux DRVM: save the task this often, and resume it from its last checkpoint if its node is lost.',
  }),
  cpus: z.int().min(1).max(65_536).optional().meta({
    description: 'In a linux DRVM: wait in its job queue for this many CPUs, and use no more.',
  }),
  memoryMiB: z.int32().min(1).optional().meta({ description: 'The same for memory.' }),
  attach: Attach.optional(),
  temporaryFiles: z.array(z.string().max(4096)).max(2).optional().meta({
    description: 'Of `program` and `stdinPath`, those to remove once the process no longer needs them.',
  }),
  /** Its caller's key: starting twice with the same key starts once. */
  requestKey: z.string().max(200).optional(),
});
export type StartProcess = z.infer<typeof StartProcess>;

/** When the memory of a process travels: while it runs at the source, while it runs at the target, or while it stands still. */
export const MigrationMode = z.enum(['pre-copy', 'post-copy', 'stop-and-copy']);
export type MigrationMode = z.infer<typeof MigrationMode>;

export const MigrationResult = z.object({
  pid: z.int(),
  from: z.string(),
  to: z.string(),
  bytes: z.number(),
  pauseMs: z.number(),
  totalMs: z.number(),
  rounds: z.int(),
});
export type MigrationResult = z.infer<typeof MigrationResult>;

export const ProcessMethods = {
  'process.list': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['listsTasks', 'routine'],
    params: z.object({}),
    result: z.array(ProcessRow),
  },
  /** The programs that users started and that ended last, newest first. */
  'process.listEnded': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['listsTasks', 'routine'],
    params: z.object({ limit: z.int().min(1) }),
    result: z.array(ProcessRow),
  },
  /** Starts a program that is in the file system. */
  'process.start': {
    policy: { rights: 'account', retry: 'with-key', route: 'primary' },
    tags: ['activity', 'entersGuest'],
    params: StartProcess.extend({ user: z.string().optional(), personId: z.string().optional() }),
    result: z.object({ pid: z.int(), node: z.string() }),
  },
  /** `signal` is a name (SIGTERM or TERM) or a number. */
  'process.kill': {
    policy: { rights: 'task', retry: 'unsafe', route: 'primary' },
    tags: ['controlOnly'],
    params: z.object({ pid: z.int(), signal: z.string().default('SIGTERM') }),
    result: z.object({ pid: z.int(), signal: z.string() }),
  },
  /** Returns when the process has ended. */
  'process.wait': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['routine', 'waits'],
    params: z.object({ pid: z.int() }),
    result: ExitStatus,
  },
  /**
   * The output kept of a process, from a byte offset. Chunks: {stream: 'stdout'|'stderr', offset} + bytes.
   * With follow it goes on until the process has ended and all is sent. `lost`: bytes before the kept part.
   */
  'process.output': {
    policy: { rights: 'task', retry: 'resume', route: 'primary' },
    tags: ['routine', 'waits'],
    params: z.object({
      pid: z.int(),
      offset: z.number().default(0),
      follow: z.boolean().default(false),
      /** The reader is the client that started the process with `attach`. */
      attached: z.boolean().optional(),
      /** Output that is further than this from the end is skipped. */
      tailBytes: z.number().optional(),
    }),
    result: z.object({
      nextOffset: z.number(),
      lost: z.number(),
      exit: ExitStatus.nullable(),
      /** Of a run whose output is kept whole: how much of it before `nextOffset` is in the pool. */
      storedBytes: z.number().optional(),
      superseded: SupersededOutput.optional(),
    }),
  },
  /** The migration mechanism, with the place said by the caller; the same key twice gives the same result. */
  'process.migrate': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'migration' },
    tags: ['controlOnly'],
    params: z.object({
      pid: z.int(),
      to: z.string(),
      requestKey: z.string().max(200),
      mode: MigrationMode.optional(),
    }),
    result: MigrationResult,
  },
  /** Checks, without a pause, whether the tasks on a node could leave it. A task that cannot be checked is left out. */
  'task.checkMoves': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    params: z.object({ node: z.string() }),
    result: z.array(MoveCheck.extend({ pid: z.int(), user: z.string().optional() })),
  },
} as const satisfies ContainerContracts;
