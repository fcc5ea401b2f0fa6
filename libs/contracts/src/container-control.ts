import { z } from 'zod';
import { Attach, AttachmentMethods } from './attachment.js';
import { ArchiveMethods } from './backups.js';
import { AllowedSources, CampusAddress } from './campus-address.js';
import { LinkTicket } from './direct-link.js';
import { DvosKind } from './dvos.js';
import { ExitStatus } from './exit-status.js';
import { FileTreeMethods, UploadTarget } from './file-tree.js';
import { JobCounts, JobMethods } from './job-queue.js';
import { LinuxSpec } from './linux.js';
import { MoveCheck } from './linux-checkpoint.js';
import type { ContainerContracts } from './method-contract.js';
import { PeopleMethods } from './people.js';
import { PortMethods } from './port-forward.js';
import { ResourceAmounts, WireGuardKey } from './resources.js';
import { MAX_SITE_FOLDERS, SiteFolder } from './site-folder.js';
import { ExtentStatus, StorageSpec, StorageStatus, StorageVersion } from './storage.js';
import { ResumeRefusal, SuspendMethods } from './suspension.js';
import { StreamMethods } from './task-streams.js';
import { Tuning } from './tuning.js';
import { LocalizableView } from './views/common.js';
import { SHARE_ACCESS } from './views/enumerations.js';
import { GuestMethods, VmSpec } from './vm.js';

/**
 * What an agent and a container say to each other over the container's control socket (RpcPeer on a Unix socket,
 * frames prefixed with their u32 length). Calls from the API for a DRVM come this way too, by `container.call`.
 *
 * Where a call is about the whole DRVM (processes, files) it is made to the container on the DRVM's *primary* node,
 * which holds PM, VFS and TTY.
 */

/** One container of a DRVM as its peers see it. */
export const ContainerPeer = z.object({
  /** Unique within the DRVM while it lives; it never changes and is never given again. The kernel's number in IPC. */
  index: z.int().min(0).max(1023),
  nodeId: z.string(),
  nodeName: z.string(),
  host: z.string(),
  port: z.int().min(1).max(65_535),
  /** Its node is being drained: no process begins there that could begin elsewhere. */
  isClosed: z.boolean().optional(),
  /** When a schedule will drain its node, in ms since 1970. */
  maintenanceAt: z.number().optional(),
  /** It is about to leave the DRVM: other containers take over its replica and its vote first. */
  isRetiring: z.boolean().optional(),
  /** Of its slice, until it says otherwise. Without it, files stay within the primary's slice. */
  diskGiB: z.int().min(0).optional(),
  /** Of its node. A private network is encrypted when all peers have one. */
  wireGuardKey: WireGuardKey.optional(),
});
export type ContainerPeer = z.infer<typeof ContainerPeer>;

/** Devices that one container can be given. */
export const DEVICES_PER_CONTAINER = 64;

/** A device of the node that the DRVM has been given, and that its programs see as `/dev/host/NODE/NAME`. */
export const GivenDevice = z.object({
  /** As the agent found it, for instance `character:ttyS0`. */
  key: z.string().max(300),
  name: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/),
  /** On the host. The agent gives the container those alone that it has found itself under this key. */
  path: z.string().max(4096),
  /** Of disks and images: their size. */
  diskBytes: z.int().min(0).optional(),
  /** A folder, to be read. What is neither this nor a disk is a character device or a FIFO. */
  isFolder: z.boolean().optional(),
});
export type GivenDevice = z.infer<typeof GivenDevice>;

/** The primary's state is replicated, so that the DRVM survives the loss of any node. */
export const Replication = z.object({
  /** Containers that hold all of the primary's state, including the primary. */
  replicas: z.int().min(2).max(5),
  /** Indexes of the containers that began the consensus group: the same in all specs, for ever. */
  founders: z.array(z.int().min(0).max(1023)).min(3).max(5),
});
export type Replication = z.infer<typeof Replication>;

/** The consensus group of a replicated DRVM as its primary sees it, by container index. */
export const Quorum = z.object({
  /** Empty while the group has no leader. */
  voters: z.array(z.int()),
  /** The primary and the containers that respond to it. */
  reachable: z.array(z.int()),
});
export type Quorum = z.infer<typeof Quorum>;

/** Ports of a node that one DRVM can be given. */
export const PORTS_PER_CONTAINER = 64;
/** In place of an address range: every host that is reached by public addresses. */
export const INTERNET = 'internet';
/** Reserved or private (IANA's special-purpose registry, RFC 6890): what `internet` does not mean. */
export const NOT_INTERNET = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '224.0.0.0/4',
  '240.0.0.0/4',
];

/** `internet`, or addresses as 10.1.0.0/16. */
export const OutboundRange = z
  .string()
  .refine((text) => text === INTERNET || isRange(text), 'write `internet`, or a range as 10.1.0.0/16');

function isRange(text: string): boolean {
  const parts = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\/(\d{1,2})$/.exec(text)?.slice(1).map(Number);
  return parts !== undefined && parts.slice(0, 4).every((part) => part <= 255) && parts[4]! <= 32;
}

/** What the site gives to the native programs of all of a tenant's DRVMs. */
export const SiteAccess = z.object({
  folders: z.array(SiteFolder).max(MAX_SITE_FOLDERS),
  /** Besides the DRVM's own grant. */
  outbound: z.array(OutboundRange).max(64),
  proxy: z
    .string()
    .max(255)
    .regex(
      /^https?:\/\/[\w.-]+(:\d{1,5})?\/?$/,
      'write a URL without a password, such as http://proxy.example.org:3128',
    )
    .nullable(),
});
export type SiteAccess = z.infer<typeof SiteAccess>;

/** What the DRVM's programs may do besides speaking to each other. Nothing unless it is said here. */
export const NetworkGrants = z.object({
  /** Hosts that its programs may connect to by TCP, through this node. */
  outbound: z.array(OutboundRange).max(64),
  /** Ports of this node: who connects to `port` is connected to port `to` of the DRVM. */
  publish: z
    .array(z.object({ port: z.int().min(1).max(65_535), to: z.int().min(1).max(65_535) }))
    .max(PORTS_PER_CONTAINER),
  /** Like `publish`, for some clients only. An earlier release knows no sources, and so opens none of these. */
  restricted: z
    .array(
      z.object({ port: z.int().min(1).max(65_535), to: z.int().min(1).max(65_535), from: AllowedSources }),
    )
    .max(PORTS_PER_CONTAINER)
    .optional(),
  address: CampusAddress.optional(),
});
export type NetworkGrants = z.infer<typeof NetworkGrants>;

/** A share, as nodes keep it for a database that is restored from before its withdrawal. */
export const RecordedShare = z.object({
  /** The id of a user or group. */
  grantee: z.string(),
  access: z.enum(SHARE_ACCESS),
  /** How often people were removed from the group. */
  removals: z.int().optional(),
});
export type RecordedShare = z.infer<typeof RecordedShare>;

/** A slice that keeps its allocation and is no peer, because it is parked or its node is fenced. */
export const ParkedSlice = z.object({
  index: z.int(),
  nodeName: z.string(),
  guaranteed: ResourceAmounts,
  ceiling: ResourceAmounts,
  deviceKeys: z.array(z.string()),
});
export type ParkedSlice = z.infer<typeof ParkedSlice>;

/** All a container needs to start; the agent keeps it on disk and can start the container again without the API. */
export const ContainerSpec = z.object({
  drvmId: z.string(),
  drvmName: z.string(),
  dvos: DvosKind,
  /** Grows with each change of the spec; an older one never replaces a newer. */
  generation: z.int().min(1),
  index: z.int().min(0).max(1023),
  /** The index of the container that holds PM, VFS and TTY. A container that knows of a later primary goes by that. */
  home: z.int().min(0).max(1023).default(0),
  /** Grows by one each time that the primary moves; where two containers are named as primary, the higher one is it. */
  homeEpoch: z.int().min(0).optional(),
  /** Without it the primary has no replicas, and its state is lost with it. It never changes. */
  replication: Replication.optional(),
  /** Without it the DRVM is new, and its primary may create empty storage. */
  storage: StorageSpec.optional(),
  storageOnly: z.boolean().optional(),
  /** How often the DRVM was stopped without being suspended. An image from before the latest stop is discarded. */
  stops: z.int().min(0).optional(),
  /** Equal to `stops` if that last one gave up an image without stopping: its programs are lost, and restart if they ask for it. */
  discardedAtStop: z.int().min(0).optional(),
  limits: ResourceAmounts,
  tuning: Tuning.optional(),
  /** Of a `linux` or `vm` DRVM. */
  linux: LinuxSpec.optional(),
  vm: VmSpec.optional(),
  site: SiteAccess.optional(),
  /** Not for the container: what adoption needs to record the DRVM again in a database that has lost it. */
  definition: z
    .object({
      tenant: z.string(),
      request: z.unknown(),
      nextSliceIndex: z.int(),
      guaranteed: ResourceAmounts,
      ceiling: ResourceAmounts,
      exclusive: z.boolean(),
      deviceKeys: z.array(z.string()),
      /** Of a private DRVM. */
      shares: z.array(RecordedShare).optional(),
      parked: z.array(ParkedSlice).optional(),
    })
    .optional(),
  /** Of this node. */
  devices: z.array(GivenDevice).max(DEVICES_PER_CONTAINER).optional(),
  /** Without it, programs speak with those of their own DRVM alone. */
  network: NetworkGrants.optional(),
  /** All containers of the DRVM, this one too. Their indexes may have gaps. */
  peers: z.array(ContainerPeer),
  /** PEM. The DRVM's own authority, and during a rotation the former one after it; nobody outside this DRVM holds a certificate of it. */
  authorityCertificate: z.string(),
  /** PEM, signed by the authority; the key never leaves the node. */
  certificate: z.string(),
});
export type ContainerSpec = z.infer<typeof ContainerSpec>;

/** The certificates or keys of a PEM text, each by itself. */
export const pemBlocks = (text: string): string[] => text.split(/(?=-----BEGIN )/);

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

/** A terminal of the DRVM with what runs in it: `/dev/ttyN` there. It stays without viewers. */
export const ConsoleRow = z.object({
  console: z.int(),
  /** Of the first process of its session: when that ends, so does the console. */
  pid: z.int(),
  command: z.string(),
  rows: z.int(),
  columns: z.int(),
  /** Attached now. */
  viewers: z.int(),
  startedAt: z.string(),
});
export type ConsoleRow = z.infer<typeof ConsoleRow>;

const TerminalSide = z.int().min(1).max(1000);

/** What is to run in a new console. */
export const OpenConsole = z.object({
  /** A path inside the DRVM, and its arguments. Empty: a login shell. */
  command: z.array(z.string().max(131_072)).max(4096).default([]),
  /** Who works there: the name of the home directory. */
  user: z.string().min(1).max(255).default('root'),
  env: z.record(z.string(), z.string()).default({}),
  node: z.string().nullable().default(null),
  avoid: z.array(z.string()).max(1024).default([]),
  rows: TerminalSide.default(24),
  columns: TerminalSide.default(80),
  /** Whether what is typed is shown, and lines end as on a screen: not where a program types and reads. */
  echo: z.boolean().default(true),
  login: z
    .boolean()
    .optional()
    .describe(
      "In a linux or vm DRVM, a shell joins the person's login task, so tmux and nohup outlive it. False gives it a task of its own",
    ),
});
export type OpenConsole = z.infer<typeof OpenConsole>;

export const ConsoleSize = z.object({ rows: TerminalSide, columns: TerminalSide });

/** What a client of a console's WebSocket says first: `offset` of the byte to go on at, null for the present screen. */
export const ConsoleFirst = ConsoleSize.extend({ offset: z.number().min(0).nullable().default(null) });
export type ConsoleFirst = z.infer<typeof ConsoleFirst>;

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

/** The container that is the primary, with its epoch. */
export const HomePlace = z.object({ index: z.int().min(0).max(1023), epoch: z.int().min(0) });
export type HomePlace = z.infer<typeof HomePlace>;

export const HomeMoveResult = z.object({
  /** What the next specs are to say: `home` and `homeEpoch`. */
  home: z.int(),
  homeEpoch: z.int(),
  /** Copied over the link, files and state together. */
  bytes: z.number(),
  files: z.int(),
  /** For so long no system call was served. */
  pauseMs: z.number(),
  totalMs: z.number(),
  /** Copies made while everything ran, and the last one. */
  rounds: z.int(),
});
export type HomeMoveResult = z.infer<typeof HomeMoveResult>;

export const FileStat = z.object({
  path: z.string(),
  kind: z.enum(['file', 'directory', 'symlink', 'device']),
  size: z.number(),
  mode: z.int(),
  modifiedAt: z.string(),
  /** Of a symbolic link. */
  target: z.string().optional(),
});
export type FileStat = z.infer<typeof FileStat>;

/** Reads and writes that went to a disk, those that were served from memory left out. */
export const DiskCounters = z.object({
  readBytes: z.number().min(0),
  writtenBytes: z.number().min(0),
  operations: z.number().min(0),
});
export type DiskCounters = z.infer<typeof DiskCounters>;

/** What a container did not take, since it started. */
export const Refused = z.object({
  /** Of those who are no container of the DRVM. */
  connections: z.number().min(0),
  /** Of its other containers, for garbage that came over them. */
  streams: z.number().min(0),
  /** Of IPC, Raft and membership: malformed, forged, or for nobody. */
  frames: z.number().min(0),
});

export const MemoryShiftState = z.enum(['working', 'granted', 'refused']);
export type MemoryShiftState = z.infer<typeof MemoryShiftState>;

/** Methods of a container. method-contract.ts explains `policy` and `tags`. */
export const ContainerMethods = {
  /** Returns at once; also the liveness check. */
  'container.status': {
    policy: { rights: 'api', retry: 'safe', route: 'container' },
    tags: ['routine'],
    params: z.object({}),
    result: z.object({
      drvmId: z.string(),
      index: z.int(),
      state: z.enum(['starting', 'running', 'degraded', 'stopping']),
      /** Why it is not `running`. */
      detail: z.string(),
      /** It serves although it is degraded: a file is damaged, or the disk is full. */
      isReady: z.boolean().optional(),
      /** Requests that it is serving or forwarding, without those that wait for a program. Absent if there are none. */
      openRequests: z.int().optional(),
      storage: StorageStatus.optional(),
      resumeRefusal: ResumeRefusal.optional(),
      /** From the primary: the tasks whose periodic checkpoints have never succeeded, or keep failing. */
      failingCheckpoints: z.int().optional(),
      jobs: JobCounts.optional(),
      /** From the primary: the names of the software environments that its tasks and jobs have activated. */
      environments: z.array(z.string()).optional(),
      /** From the primary: what its files in a storage pool take, as last measured. */
      poolUsedMiB: z.int().optional(),
      /** Why this primary has started without the programs of its image. */
      resumeLoss: z.string().optional(),
      /** Reported by the primary of a DRVM whose files may use the disk of all slices. */
      extents: ExtentStatus.optional(),
      incarnation: z.string(),
      osPid: z.int(),
      processes: z.int(),
      guestMemoryBytes: z.number(),
      residentBytes: z.number(),
      cpuMs: z.number(),
      /** `isStalled`: the peer is silent, but its port accepts connections. */
      links: z.array(
        z.object({ index: z.int(), state: z.enum(['up', 'down']), isStalled: z.boolean().optional() }),
      ),
      /** To and from its peers since it started, without TLS; how often and how long its limit has made frames wait. */
      network: z
        .object({
          sentBytes: z.number(),
          receivedBytes: z.number().default(0),
          heldTimes: z.int(),
          heldMs: z.number(),
        })
        .default({ sentBytes: 0, receivedBytes: 0, heldTimes: 0, heldMs: 0 }),
      refused: Refused.default({ connections: 0, streams: 0, frames: 0 }),
      /** Of the files of the DRVM, read from the disk and written to it since it started, while it was the primary. */
      disk: DiskCounters.default({ readBytes: 0, writtenBytes: 0, operations: 0 }),
      /** For how long its disk rate has made programs wait. */
      diskHeldMs: z.number().optional(),
      /** Messages since it started, and the latency of its requests of late. */
      ipc: z.object({ messages: z.number(), latencyUs: z.number() }).optional(),
      /** The primary, as this container knows it. */
      home: HomePlace.default({ index: 0, epoch: 0 }),
      /** Reported by the primary of a replicated DRVM: its in-sync replicas, and how many there should be. */
      followers: z
        .object({
          wanted: z.int(),
          indexes: z.array(z.int()),
          /** Why the latest attempt to have one more came to nothing. */
          detail: z.string(),
          /** The latest one to catch up: how much of the primary's state had to be sent to it. */
          copied: z.object({ sentBytes: z.number(), usedBytes: z.number() }).nullable().default(null),
          quorum: Quorum.optional(),
        })
        .optional(),
    }),
  },
  /**
   * A newer spec: other peers or limits, at once and without a restart. An older one changes nothing. Refused as a whole
   * (StateConflict) when guests use more memory, or files more disk, than it allows, and when a node that it
   * leaves out still has processes or is the primary.
   */
  'container.update': {
    policy: { rights: 'api', retry: 'safe', route: 'container' },
    params: ContainerSpec,
    result: z.object({}),
  },
  /** Opens a direct link, and returns when it stands. */
  'container.connect': {
    policy: { rights: 'api', retry: 'unsafe', route: 'container' },
    params: LinkTicket,
    result: z.object({}),
  },
  /** Ends guests (SIGTERM, then SIGKILL after graceMs), flushes the file system, responds, exits. */
  'container.stop': {
    policy: { rights: 'api', retry: 'unsafe', route: 'container' },
    params: z.object({
      graceMs: z.number(),
      /** Only this node is stopping, not the DRVM. */
      isAlone: z.boolean().optional(),
    }),
    result: z.object({}),
  },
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
    }),
  },
  ...AttachmentMethods,
  /** A terminal, and a process whose standard streams it is. */
  'console.open': {
    policy: { rights: 'account', retry: 'unsafe', route: 'primary', feature: 'consoles' },
    tags: ['activity', 'entersGuest'],
    params: OpenConsole,
    result: ConsoleRow,
  },
  'console.list': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'consoles' },
    tags: ['listsTasks', 'routine'],
    params: z.object({}),
    result: z.array(ConsoleRow),
  },
  /**
   * What the console shows, until it ends. Chunks: {offset} + bytes, the first one at once. `offset` null: from where
   * the present screen begins. `lost`: bytes between `offset` and the part that is kept.
   */
  'console.attach': {
    policy: { rights: 'console', retry: 'resume', route: 'primary', feature: 'consoles' },
    tags: ['routine', 'waits'],
    params: z.object({
      console: z.int(),
      offset: z.number().nullable().default(null),
      rows: TerminalSide.optional(),
      columns: TerminalSide.optional(),
    }),
    result: z.object({ lost: z.number(), exit: ExitStatus.nullable() }),
  },
  /** The body is typed. Fewer bytes are taken when what runs there does not read: the rest is to be sent again. */
  'console.input': {
    policy: { rights: 'console', retry: 'unsafe', route: 'blocks', feature: 'consoles' },
    tags: ['activity', 'routine'],
    params: z.object({ console: z.int() }),
    result: z.object({ taken: z.int() }),
  },
  'console.resize': {
    policy: { rights: 'console', retry: 'safe', route: 'primary', feature: 'consoles' },
    tags: ['routine'],
    params: z.object({ console: z.int(), rows: TerminalSide, columns: TerminalSide }),
    result: z.object({}),
  },
  /** Hangs up: what runs there gets SIGHUP. */
  'console.close': {
    policy: { rights: 'console', retry: 'unsafe', route: 'primary', feature: 'consoles' },
    params: z.object({ console: z.int() }),
    result: z.object({}),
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
  /**
   * Makes container `to` the primary: the files, the process table, open files and output move there while programs run,
   * with a short pause at the end. Refused or failed, all stays where it is. The same key twice gives the same result;
   * asked for the container that is the primary already, it does nothing.
   */
  'home.move': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'waits'],
    params: z.object({ to: z.int().min(0).max(1023), requestKey: z.string().max(200) }),
    result: HomeMoveResult,
  },
  /** Checks, without a pause, whether the tasks on a node could leave it. A task that cannot be checked is left out. */
  'task.checkMoves': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    params: z.object({ node: z.string() }),
    result: z.array(MoveCheck.extend({ pid: z.int(), user: z.string().optional() })),
  },
  /** What the files of a DRVM in a storage pool take, measured anew unless that takes long. */
  'pool.usage': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({}),
    result: z.object({ usedBytes: z.number() }),
  },
  /** Writes the body at `offset`, making the file (and with `parents` its directories). `truncate` first. */
  'file.write': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'routine', 'storesBody'],
    params: z.object({
      path: z.string(),
      offset: z.number().default(0),
      truncate: z.boolean().default(false),
      /** In a storage pool: the size of the file afterwards. */
      size: z.int().min(0).optional(),
      /** A file that was removed meanwhile does not come back with a hole. */
      mustExist: z.boolean().optional(),
      parents: z.boolean().default(false),
      mode: z.int().default(0o644),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({ size: z.number() }),
  },
  /** Result's body holds the bytes, at most 1 MiB. */
  'file.read': {
    policy: { rights: 'file', retry: 'safe', route: 'blocks' },
    tags: ['activity', 'keepsFiles', 'returnsBody', 'routine'],
    params: z.object({
      path: z.string(),
      offset: z.number().default(0),
      length: z.number().default(1_048_576),
    }),
    result: z.object({
      size: z.number(),
      eof: z.boolean(),
      /** Differs after the file was written or replaced, and may also differ otherwise. Absent where that is unknown. */
      version: z.string().max(200).optional(),
    }),
  },
  /**
   * Copies the disk `from` onto `to` (both NODE/NAME) while it is in use; when that is done, and it is asked again, who
   * uses `from` goes on with the bytes at `to`, and `to` has the old ones. It goes on by itself; asked again it says how far it is.
   * Character devices are exchanged in the same way, without the copy.
   */
  'device.move': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'deviceMoves' },
    params: z.object({ from: z.string().max(200), to: z.string().max(200) }),
    result: z.object({ copiedBytes: z.number(), sizeBytes: z.number(), isDone: z.boolean() }),
  },
  ...SuspendMethods,
  /** Responds to the event `memory.wanted`, first with `working`. `isAwaited` false: the request is outdated. */
  'memory.answer': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['routine'],
    params: z.object({ id: z.string().max(100), state: MemoryShiftState }),
    result: z.object({ isAwaited: z.boolean() }),
  },
  ...PortMethods,
  ...StreamMethods,
  ...JobMethods,
  ...PeopleMethods,
  ...GuestMethods,
  ...FileTreeMethods,
  /** `ofLink`, in a storage pool: a link is not followed. */
  'file.stat': {
    policy: { rights: 'file', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({ path: z.string(), ofLink: z.boolean().optional() }),
    result: FileStat,
  },
  'file.list': {
    policy: { rights: 'file', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({ path: z.string() }),
    result: z.array(FileStat),
  },
  'file.makeDirectory': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({ path: z.string(), parents: z.boolean().default(false) }),
    result: z.object({}),
  },
  ...ArchiveMethods,
  'file.rename': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({
      from: z.string(),
      to: z.string(),
      /** `from` is a new version of the file `to`, and takes this over from it. */
      keep: z.enum(['owner', 'owner-and-mode']).optional(),
      /** Fails with AlreadyExists if `to` exists. */
      noReplace: z.boolean().optional(),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({}),
  },
  'file.remove': {
    policy: { rights: 'file', retry: 'unsafe', route: 'primary' },
    tags: ['activity'],
    params: z.object({
      path: z.string(),
      recursive: z.boolean().default(false),
      draftOf: UploadTarget.optional(),
    }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;
export type ContainerMethod = keyof typeof ContainerMethods;

/** What a container asks of its agent over the same socket. */
export const AgentServices = {
  /**
   * Body: a WebAssembly module. Result's body: the module instrumented for migration (fuel, safe points, asyncify).
   * Runs in a process of its own with limits of its own. Errors: NotWebAssembly, UnsupportedModule, Timeout.
   */
  'loader.instrument': { params: z.object({ sha256: z.string() }), result: z.object({ sha256: z.string() }) },
} as const;

/** One-way, container → agent → API. */
export const ContainerEvent = z.object({
  kind: z.enum([
    'process.started',
    'process.exited',
    'process.limited',
    'process.restarted',
    'process.recovered',
    'process.unprotected',
    'process.protected',
    'process.migrated',
    'process.migration-failed',
    'process.at-risk',
    /** For the API alone, which responds with `memory.answer`. Data: `id`, and the `bytes` that the process wants. */
    'memory.wanted',
    /** For the API alone, which mails its text. Data: `user`, `subject`, `submittedAt` in ms, and `personId` if it is known. */
    'job.mail',
    /** For the API alone, which audits it: a manager has acted on the work of another person. Data: `by`, `action`, `owner` and `subject`. */
    'account.overridden',
    'guest.power-cut',
    'guest.powered-off',
    'guest.not-frozen',
    'peer.lost',
    'peer.back',
    'system.restarted',
    'system.suspended',
    'system.resumed',
    'system.resume-failed',
    'server.restarted',
    'home.moved',
    'storage.closed',
    'storage.damaged',
    'storage.lost',
    'storage.recovered',
    'storage.repaired',
    'device.plugged',
    'device.unplugged',
  ]),
  drvmId: z.string(),
  pid: z.int().nullable(),
  node: z.string(),
  text: z.string(),
  /** Of `home.moved`, when the former primary was lost and will not respond again: the epoch of the new one. */
  takeoverEpoch: z.int().optional(),
  /** Of `system.resume-failed`: the image is gone for good. */
  isImageLost: z.boolean().optional(),
  /** Of `storage.closed`, which is for the API alone: no heartbeat carries the last version of a DRVM that stops. */
  storageVersion: StorageVersion.optional(),
  /** What of `EVENT_DATA` its kind has besides the pid. */
  data: z.record(z.string(), z.union([z.string(), z.number()])).optional(),
  at: z.string(),
  /** Its receiver had not confirmed it, and may have it already. */
  isResent: z.boolean().optional(),
});
export type ContainerEvent = z.infer<typeof ContainerEvent>;

/** A call from the sender of ContainerEvents. Its receiver responds when it has handled all earlier ones. */
export const CONFIRM_EVENTS = 'events.confirm';
