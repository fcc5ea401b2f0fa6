/** The `linux` DVOS: its part of a container's spec, and the privileged requests that its supervisor sends to the agent. */

import { z } from 'zod';
import { ApplicationName } from './applications.js';
import { AddressServices } from './campus-address.js';
import { EnvironmentSpec } from './environments.js';
import { SliceLoans } from './job-loans.js';
import { AccountName, Heir, MAX_ACCOUNTS, StoredAccount, TaskAccount } from './people.js';
import { DiskBrakes, DiskLimitMiB, MAX_QUOTA_STEPS } from './personal-disk.js';
import { ProjectFolderServices, ProjectGids } from './project-folders.js';
import { Project } from './projects.js';
import { MAX_SCRATCH_MIB, QueueNode, QueuePolicy } from './queue-policy.js';
import { AdvanceReservation } from './reservations.js';
import { ServiceName } from './services.js';

/** Each DRVM has this many host uids and gids, mapped to 0 and up in its tasks. */
export const LINUX_UIDS_PER_DRVM = 65_536;
/** Below the host users of the other kinds, which start at 0x4000_0000. */
const FIRST_LINUX_UID = 0x1000_0000;
export const MAX_LINUX_DRVMS = 12_288;
/** The uid and gid of programs, inside a task. */
export const TASK_UID = 1_000;
/** Tasks of one DRVM at a time. */
export const MAX_TASKS = 20_480;
/** A DRVM uses only these slots while they suffice, which keeps its `/etc/hosts` short. Release 0.5.0 knows no others. */
export const BASE_TASK_SLOTS = 4_096;
/** Kept from newer tasks and from a shrink, so that running tasks can still grow a little. */
export const TASK_HEADROOM_MIB = 4;
/** Of a node whose kernel tracks written pages, so that a task can leave it by pre-copy. */
export const PRE_COPY_TRAIT = 'soft-dirty';
/** Below this, the second stop of a pre-copy costs about what it saves. */
export const TASK_PRE_COPY_FROM_MIB = 64;
/** The built-in image: the node's own `/usr`. */
export const HOST_IMAGE = 'host';
/** The trait of a node whose agent runs in a container, whose /usr is then that image. */
export const CONTAINERIZED_TRAIT = 'containerized';

export const ImageDigest = z.string().regex(/^sha256:[0-9a-f]{64}$/);

export const LinuxSpec = z.object({
  /** Unique in the cluster, and fixed for the DRVM's life. It determines the host uids and the VXLAN identifier. */
  number: z
    .int()
    .min(0)
    .max(MAX_LINUX_DRVMS - 1),
  /** Null: the `host` image. */
  image: ImageDigest.nullable(),
  /** The limit of `/home`: the disk of all slices together. */
  homeGiB: z.int().min(0),
  /** The disk limit of each account that has none of its own. */
  personalDiskMiB: DiskLimitMiB.optional(),
  environment: EnvironmentSpec.optional(),
  /** The department's, for `conda activate` and `module load`. */
  otherEnvironments: z.array(EnvironmentSpec).optional(),
  /** Absent: all people share one account. */
  accounts: z.enum(['personal', 'site']).optional(),
  heir: Heir.optional(),
  /** With the site's accounts: the only ones that the agent gives to tasks. */
  siteAccounts: z.array(z.string()).optional(),
  /** Those who have used the DRVM and no longer may. `name` is absent if a present user has it too. */
  formerUsers: z.array(z.object({ id: z.string(), name: z.string().optional() })).optional(),
  /** In a course: their runs and running jobs end. Elsewhere they are stopped. */
  endsWorkOfFormerUsers: z.boolean().optional(),
  /** The department's images, for `apptainer`. */
  images: z.array(z.object({ name: z.string(), digest: z.string() })).optional(),
  queue: z.object(QueuePolicy.shape).optional(),
  /** The nodes of its slices, and those that a drain has taken slices from. */
  nodes: z.array(QueueNode).optional(),
  projects: z.array(Project).optional(),
  reservations: z.array(AdvanceReservation).optional(),
  /** Of this slice. */
  loans: SliceLoans.optional(),
  /** The slices that drains have taken from their nodes, and that a restore brings back. `nowOn` is empty for a parked one. */
  drained: z
    .array(
      z.object({ node: z.string(), nowOn: z.string(), cpuMilli: z.int(), memoryMiB: z.int(), gpus: z.int() }),
    )
    .optional(),
});
export type LinuxSpec = z.infer<typeof LinuxSpec>;

/** Whether the DRVM tells its managers from its other people. Otherwise all have the same rights in it. */
export const isGoverned = (linux: Pick<LinuxSpec, 'accounts' | 'queue'> | undefined): boolean =>
  linux?.accounts !== undefined || linux?.queue !== undefined;

/** The host uid (and gid) of a uid inside the DRVM's tasks. */
export const hostUidOf = ({ number }: Pick<LinuxSpec, 'number'>, uid: number): number =>
  FIRST_LINUX_UID + number * LINUX_UIDS_PER_DRVM + uid;

/** A running task holds a slot, which determines its address wherever it runs. */
const Slot = z
  .int()
  .min(0)
  .max(MAX_TASKS - 1);
const Pid = z.int().min(1);

/** What a job holds for one of its tasks, which is limited to that. `gpus` are keys of devices. */
export const Reservation = z.object({
  cpus: z.int().min(1).max(65_536),
  memoryMiB: z.int32().min(1),
  gpus: z.array(z.string().max(300)).max(64),
  /** The size of a `/tmp` on the node's disk. */
  scratchMiB: z.int().min(1).max(MAX_SCRATCH_MIB).optional(),
  /** Its job, if that is preemptible. The agent kills the task when the job's loan on this node ends. */
  preemptibleJob: z.int().optional(),
});
export type Reservation = z.infer<typeof Reservation>;

export const MAX_CONTAINER_BINDS = 64;
const ContainerPath = z.string().startsWith('/').max(4_096);

/** Of the containers that one task runs at once. An image counts once for each set of bind destinations. */
export const MAX_TASK_IMAGES = 64;

export const ContainerImage = z.object({ kind: z.enum(['sif', 'image']), digest: ImageDigest });
export type ContainerImage = z.infer<typeof ContainerImage>;

export const ContainerBind = z.object({
  source: ContainerPath,
  destination: ContainerPath,
  isFolder: z.boolean(),
  isReadOnly: z.boolean(),
});
export type ContainerBind = z.infer<typeof ContainerBind>;

/** The root of a task that `apptainer` has started, up to release 0.5.0. */
export const TaskContainer = ContainerImage.extend({
  /** Each is a link at `destination`, so the task's files keep the paths that a move checks. */
  binds: z.array(z.object({ source: ContainerPath, destination: ContainerPath })).max(MAX_CONTAINER_BINDS),
  /** The task that ran the command. A reservation is that task's, and both share it. */
  caller: Pid,
});
export type TaskContainer = z.infer<typeof TaskContainer>;

export const TaskIdentity = z.object({
  pid: Pid,
  slot: Slot,
  reservation: Reservation.optional(),
  /** In a DRVM with personal accounts. */
  account: TaskAccount.optional(),
  container: TaskContainer.optional(),
  /** The person whose limit on work outside the queue it counts against. */
  user: z.string().max(400).optional(),
  /** The id of its job, for the site's prolog and epilog. */
  job: z.int().optional(),
});
export type TaskIdentity = z.infer<typeof TaskIdentity>;

/** Reserved for benchmarks (RFC 2544), so no site routes it. */
export const TASK_NETWORK = '198.18.0.0/16';
/** The first 256 addresses are the slices' own. */
export const taskAddress = (slot: number): string => `198.18.${1 + (slot >> 8)}.${slot & 255}`;

export const TaskUsage = z.object({
  pid: Pid,
  /** Those that its containers use, if it has run any. */
  images: z.array(ImageDigest).optional(),
  isRunning: z.boolean(),
  cpuMs: z.number(),
  /** Anonymous and shared memory with `/tmp`: what a migration carries. */
  memoryBytes: z.number(),
  /** The kernel's peak, which misses no spike but includes the file cache. */
  peakBytes: z.number().optional(),
  processes: z.int(),
  /** Processes that the kernel killed for lack of memory. */
  memoryKills: z.int(),
  /** Forks that the limit on pids refused. */
  refusedForks: z.int(),
  /** The disk brake has stopped some of its processes. */
  isBraked: z.boolean().optional(),
  /** It ran on a loan, and was killed to take that memory back. */
  isReclaimed: z.boolean().optional(),
});
export type TaskUsage = z.infer<typeof TaskUsage>;

/** What the agent has set up for a supervisor. Paths are the host's. */
export const SliceLayout = z.object({
  /** The DRVM's folder in the pool: `home/` is the tasks' `/home`, and `state/` is the supervisors' own. */
  poolFolder: z.string(),
  /** The supervisor listens on `<linkFolder>/<pid>/init.sock`, which the task sees as `/.drvs/link/init.sock`. */
  linkFolder: z.string(),
  /** The tasks' read-only `/etc/drvs`, which the supervisor writes. */
  settingsFolder: z.string(),
  /** The image's variables, `NAME=value`. */
  environment: z.array(z.string()).optional(),
  /** With personal accounts: the lines of `/etc/passwd` besides theirs. */
  systemAccounts: z.string().optional(),
  /** With personal accounts: the lines of `/etc/group` besides those of projects. */
  systemGroups: z.string().optional(),
  /** The pool's file system enforces the limit of `/home`. */
  hasQuota: z.boolean().optional(),
});
export type SliceLayout = z.infer<typeof SliceLayout>;

/** An owner is a host uid, or the host gid of a project's folder. That has a row for each `writer`, the host uid of its files. */
export const HomeMeasurement = z.object({
  usedBytes: z.number(),
  files: z.number().optional(),
  owners: z
    .array(z.object({ owner: z.uint32(), bytes: z.number(), writer: z.uint32().optional() }))
    .optional(),
});
export type HomeMeasurement = z.infer<typeof HomeMeasurement>;

export const DeletedFile = z.object({ inode: z.string(), bytes: z.number(), owner: z.uint32().optional() });
export type DeletedFile = z.infer<typeof DeletedFile>;

/** A file in `/home` that the task `pid` has open for writing, and that is not its person's. */
export const ForeignFile = DeletedFile.required().extend({ pid: Pid });
export type ForeignFile = z.infer<typeof ForeignFile>;

export const Braking = z.object({
  /** While calls have it, processes that write are stopped. When it rises, all processes are. */
  brake: z.int().min(0).optional(),
  /** With personal accounts. It replaces `brake`. */
  brakes: DiskBrakes.optional(),
});
export type Braking = z.infer<typeof Braking>;

const Done = z.object({});

const RoutedTasks = z
  .array(
    TaskIdentity.extend({
      index: z.int().min(0),
      uid: TaskAccount.shape.uid.optional(),
      /** The host name of its service. */
      service: ServiceName.optional(),
      /** The other accounts whose tasks may connect to it. */
      clientUids: z.array(TaskAccount.shape.uid).optional(),
    }),
  )
  .max(MAX_TASKS);
const RoutesVersion = z.string().max(100);
/** The version of the routes that the agent has now. */
const HeldRoutes = z.object({ version: RoutesVersion.optional() });

/**
 * Supervisor to agent. Each is idempotent, and is repeated if the agent restarts. No path, mount, hook or command comes from
 * the supervisor: a task starts as its init alone, which gets the command over its link.
 */
export const LinuxServices = {
  /** The first request of a supervisor. It removes the tasks of any other incarnation. */
  'slice.open': { params: z.object({ incarnation: z.string().max(100) }), result: SliceLayout },
  ...AddressServices,
  ...ProjectFolderServices,
  /** Where the DRVM's tasks run, by container index, for the private network's routes and names. */
  'slice.route': {
    params: z.object({ tasks: RoutedTasks, version: RoutesVersion.optional() }),
    result: HeldRoutes,
  },
  /** The changes of the routes since the version `base`. An agent that has another version ignores them. */
  'slice.changeRoutes': {
    params: z.object({
      base: RoutesVersion,
      version: RoutesVersion,
      tasks: RoutedTasks,
      freedSlots: z.array(Slot).max(MAX_TASKS),
    }),
    result: HeldRoutes,
  },
  /** Freezes the slice's tasks, or those of `uid`, so that none takes a file lock of `except` while that moves. */
  'slice.freeze': { params: z.object({ except: Pid, uid: TaskAccount.shape.uid.optional() }), result: Done },
  /** Also after a `slice.freeze` that has failed. */
  'slice.thaw': { params: z.object({ except: Pid, uid: TaskAccount.shape.uid.optional() }), result: Done },
  /** Returns the variables that the task's devices need, as `NAME=value`. */
  'task.start': { params: TaskIdentity, result: z.object({ environment: z.array(z.string()).optional() }) },
  /** Kills what is left of a task, and removes its container, cgroup, link and folders. Returns its last usage. */
  'task.remove': { params: z.object({ pid: Pid }), result: TaskUsage.nullable() },
  /** Installs it in the storage pool for all DRVMs, unless it is there. */
  'application.install': { params: z.object({ name: ApplicationName }), result: Done },
  /** Installs OpenSSH's sftp-server beside the applications, unless it is there. Returns the name of its folder. */
  'sftp.install': { params: z.object({}), result: z.object({ name: z.string() }) },
  /** With personal accounts: a method of the file API as `uid`, or one of backups. The body is passed both ways. */
  'home.call': {
    params: z.object({
      method: z.string().max(100),
      params: z.unknown(),
      uid: z
        .int()
        .min(TASK_UID)
        .max(LINUX_UIDS_PER_DRVM - 1)
        .optional(),
      /** In place of `uid`: that of one of the site's accounts. */
      siteUid: TaskAccount.shape.uid.optional(),
      /** With `uid`: the groups of that person's projects. */
      groups: ProjectGids.optional(),
    }),
    result: z.unknown(),
  },
  /** With personal accounts: converts `/home` if it was the shared account's, records `accounts` in it, and creates the home of `name`. */
  'home.prepare': {
    params: z.object({ accounts: z.array(StoredAccount).max(MAX_ACCOUNTS), name: AccountName.optional() }),
    result: Done,
  },
  /** Looks up one of the site's accounts, and checks its home. */
  'account.resolve': { params: z.object({ name: AccountName }), result: TaskAccount },
  /** Copies the SIF file that a task can read at `path` to the pool, unless it is there. `keep`: the digests in use. */
  'container.import': {
    params: z.object({ pid: Pid, path: ContainerPath, keep: z.array(ImageDigest).max(MAX_TASKS) }),
    result: z.object({ digest: ImageDigest }),
  },
  /** Unpacks an image on this node, which can take minutes. Only a supervisor of release 0.5.0 asks for it. */
  'container.unpack': { params: ContainerImage, result: Done },
  /** Unpacks the image, and has the task's process that listens on the socket `name` enter a new container (native/container.c). */
  'container.enter': {
    params: z.object({
      pid: Pid,
      name: z.string().regex(/^[\w-]{1,64}$/),
      image: ContainerImage,
      binds: z.array(ContainerBind).max(MAX_CONTAINER_BINDS),
      hasOwnIpc: z.boolean(),
    }),
    /** The images that the task has mounted, and the value of LD_PRELOAD that the container needs. */
    result: z.object({ images: z.array(ImageDigest), preload: z.string().optional() }),
  },
  'home.rename': { params: z.object({ from: AccountName, to: AccountName }), result: Done },
  /** With personal accounts, whose files the supervisor cannot read. */
  'home.measure': { params: z.object({}), result: HomeMeasurement },
  /** The path of the program with which a backup finds the holes of files. The agent may have to compile it. */
  'home.backupProbe': { params: z.object({}), result: z.object({ path: z.string() }) },
  /** The deleted files in `/home` that the slice's tasks keep open, which no walk finds. */
  'home.deletedFiles': { params: z.object({}), result: z.array(DeletedFile) },
  'home.foreignFiles': { params: z.object({}), result: z.array(ForeignFile) },
  /** With personal accounts: puts the pool's quota this many steps past the limit (`quotaStepOf`). */
  'home.extendQuota': { params: z.object({ steps: z.int().min(1).max(MAX_QUOTA_STEPS) }), result: Done },
  /** Puts the new folder of a restore under the quota of `/home`, if that has one. */
  'home.shareQuota': { params: z.object({ session: z.uuid() }), result: Done },
  /** The node's room for scratch disks: without this slice's disks, and without anybody's. */
  'scratch.measure': { params: z.object({}), result: z.object({ offeredMiB: z.int(), maxMiB: z.int() }) },
  /** Removes the copy of a task's scratch disk from the pool. */
  'scratch.discard': { params: z.object({ pid: Pid }), result: Done },
  'task.usage': {
    params: Braking.extend({
      /** Whether the DRVM has more than one account. */
      hasColleagues: z.boolean().optional(),
    }),
    result: z.array(TaskUsage),
  },
} as const;

/** Begins the key of a device that a file of the Container Device Interface describes. Its qualified name follows. */
export const CDI_PREFIX = 'cdi:';
/** Begins the trait of a GPU that gives its model, as its driver names it. */
export const GPU_MODEL_TRAIT = 'model:';
