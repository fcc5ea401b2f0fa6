import { z } from 'zod';
import { CampusAddress } from './campus-address.js';
import { ContainerMethods } from './container-control.js';
import { ContainerEvent } from './container-events.js';
import { ContainerSpec } from './container-spec.js';
import { DiskCounters, HomePlace, Quorum, Refused } from './container-status.js';
import { LinkTicket } from './direct-link.js';
import { EnvironmentMethods } from './environments.js';
import { ImageMethods } from './images.js';
import { JobCounts } from './job-queue.js';
import type { MethodContract } from './method-contract.js';
import { SiteAccess } from './network-grants.js';
import { NodeCheck } from './node-check.js';
import { HealthItem, HealthNeeds } from './node-health.js';
import { StoredCopy } from './quarantine.js';
import { isVersion } from './releases.js';
import { NodeInventory } from './resources.js';
import { StorageStatus } from './storage.js';
import { SuspendResult } from './suspension.js';
import { ContainerLoad } from './tuning.js';
import { LocalizableView } from './views/common.js';
import { Verdict } from './views/diagnosis.js';

/**
 * The channel between the API and an agent: one WebSocket that the agent opens to `GET /agent/v1/channel` with
 * `Authorization: Bearer <node credential>`, carrying RpcPeer frames (one binary message each).
 * An agent gets its credential once, by `POST /agent/v1/enrol` with a one-time token.
 */
export const Enrolment = z.object({
  token: z.string(),
  name: z.string().regex(/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/),
  inventory: NodeInventory,
});
export type Enrolment = z.infer<typeof Enrolment>;
export const EnrolmentAnswer = z.object({ nodeId: z.string(), credential: z.string() });
export type EnrolmentAnswer = z.infer<typeof EnrolmentAnswer>;
/** By the SHA-256 of the credential, so that asking another cluster does not give it away. */
export const EnrolmentQuery = z.object({
  credentialHash: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .meta({ example: '0123456789abcdef'.repeat(4) }),
});
export type EnrolmentQuery = z.infer<typeof EnrolmentQuery>;
export const EnrolmentStatus = z.object({ isEnrolled: z.boolean(), lastSeenAt: z.string().nullable() });
export type EnrolmentStatus = z.infer<typeof EnrolmentStatus>;

/**
 * Percent of the time in which something waited for a resource: the average of about ten seconds, by the kernel (Linux
 * pressure stall information, `some`).
 */
export const Pressure = z.object({
  cpu: z.number().min(0).max(100),
  memory: z.number().min(0).max(100),
  io: z.number().min(0).max(100),
});
export type Pressure = z.infer<typeof Pressure>;

export const ContainerState = z.object({
  drvmId: z.string(),
  generation: z.int(),
  /** `stopped`: known here but not running on purpose; `failed`: it died and the supervisor gave up for now. */
  state: z.enum(['starting', 'running', 'degraded', 'stopped', 'failed']),
  detail: z.string(),
  detailText: LocalizableView.optional(),
  osPid: z.int().nullable(),
  cpuMs: z.number(),
  residentBytes: z.number(),
  guestMemoryBytes: z.number(),
  processes: z.int(),
  restarts: z.int(),
  /** Of the DRVS that its process runs. Absent when it has none. */
  version: z.string().refine(isVersion).optional().catch(undefined),
  /** The address on which it listens for its peers. */
  host: z.string().max(255).optional(),
  /** Of the process whose counters these are: with another one they begin anew. */
  incarnation: z.string().max(100).optional(),
  /** When they were read, by a clock of the agent that never goes back. Milliseconds. */
  countedAtMs: z.number().optional(),
  /** Counted since its process started: reads and writes of the files of the DRVM. */
  io: DiskCounters.optional(),
  /** Counted since its process started: to and from its peers. */
  network: z.object({ receivedBytes: z.number().min(0), sentBytes: z.number().min(0) }).optional(),
  refused: Refused.optional(),
  load: ContainerLoad.optional(),
  /** Of its control group; null where the kernel does not count it. */
  pressure: Pressure.nullish(),
  /** What the limits are enforced with, for instance `cpu: cgroup-v1 (500m), memory: cgroup-v1 (512 MiB), pid+mount namespaces`. */
  isolation: z.string(),
  /** The DRVM's primary as this container knows it; null while none runs here. */
  home: HomePlace.nullish(),
  /** Reported by the primary of a replicated DRVM: its in-sync replicas. */
  inStep: z.array(z.int()).nullish(),
  storage: StorageStatus.optional(),
  quorum: Quorum.optional(),
  /** Why the primary's latest attempt to make a replica failed. */
  replicaError: z.string().optional(),
  /** As in `container.status`. */
  failingCheckpoints: z.int32().min(0).optional(),
  jobs: JobCounts.optional(),
  poolUsedMiB: z.int32().min(0).optional(),
});
export type ContainerState = z.infer<typeof ContainerState>;

/** Null when it has no process. */
export const containerVersionOf = ({ version }: ContainerState): string | null => version ?? null;

/** Another node as an agent knows it by the agents' own membership. */
export const KnownNode = z.object({
  node: z.string().max(64),
  state: z.enum(['alive', 'suspect', 'dead']),
  /** Since it responded to this agent itself; null: it has not yet. */
  heardAgoMs: z.number().min(0).nullable(),
  roundTripMs: z.number().min(0).nullable(),
  /** What it said of itself of late, a decaying average; null: nothing recent has come round. */
  load: z
    .object({ cpuMilli: z.number().min(0), memoryMiB: z.number().min(0), agoMs: z.number().min(0) })
    .nullable(),
});
export type KnownNode = z.infer<typeof KnownNode>;
/** Of a large cluster an agent reports this many others: those that are missing, and those that it heard last. */
export const MAX_KNOWN_NODES = 16;

/** Who belongs to the cluster. Numbers are given once: one up to `lastNumber` that no member has was removed. */
export const Roster = z.object({
  lastNumber: z.int().min(0),
  members: z.array(
    z.object({ number: z.int().min(1), name: z.string().max(64), address: z.string().max(128) }),
  ),
});
export type Roster = z.infer<typeof Roster>;

export const RosterReport = z.object({
  /** Of the newest Raft group of the agents that this one knows; 0: none. */
  epoch: z.int32().min(0),
  /** SHA-256, in hex, of the JSON of the roster that it holds. */
  digest: z.string().max(64),
  /** The names of the voters, when it is their leader. */
  leads: z.array(z.string().max(64)).max(32).nullable(),
});
export type RosterReport = z.infer<typeof RosterReport>;

/** Agent → API, an event each HEARTBEAT_MS. */
export const Heartbeat = z.object({
  at: z.string(),
  used: z.object({
    cpuMilli: z.number(),
    memoryMiB: z.number(),
    diskGiB: z.number(),
    networkMbps: z.number(),
  }),
  load1: z.number(),
  /** Of the host; null where the kernel does not count it. */
  pressure: Pressure.nullish(),
  containers: z.array(ContainerState),
  /**
   * Joules counted since the agent started, where something counts: by the processor (packages and memory, without the
   * rest of the machine), or by a command of the node's owner (the whole machine).
   */
  energy: z.object({ source: z.enum(['rapl', 'command']), joules: z.number().min(0) }).nullish(),
  /** Each few seconds, once the agent is a member. */
  known: z.array(KnownNode).max(MAX_KNOWN_NODES).optional(),
  /** Along with `known`. */
  roster: RosterReport.optional(),
  /** What the agent did not take at its port for other agents, since its process (`incarnation`) started. */
  agent: ContainerState.pick({ incarnation: true, refused: true }).optional(),
  /** A prolog or an epilog has failed, and no health check has reported that yet. */
  needsCheck: z.boolean().optional(),
});
export type Heartbeat = z.infer<typeof Heartbeat>;

export const HEARTBEAT_MS = 1_000;
/** Without a heartbeat for this long a node is shown as down. */
export const NODE_DOWN_AFTER_MS = 8_000;

/**
 * What a witness met: `connected`: something listens there; `refused`: the host is up and nothing listens;
 * `timed-out` and `unreachable`: no response came, which is what a dead host and a cut wire look like.
 */
export const WitnessMark = z.object({
  host: z.string(),
  port: z.int(),
  met: z.enum(['connected', 'refused', 'timed-out', 'unreachable']),
});
export type WitnessMark = z.infer<typeof WitnessMark>;

const UdpAddress = z.object({ host: z.string().max(255), port: z.int().min(1).max(65_535) });

/** API → agent. These declare no policy: only the API calls them, on the agent's channel, and each is idempotent. */
export const AgentMethods = {
  /** Makes key and port for this DRVM's container here (kept), and returns the certificate request. */
  'drvm.prepare': {
    tags: ['changesContainer'],
    params: z.object({ drvmId: z.string(), index: z.int() }),
    result: z.object({ certificateRequest: z.string(), host: z.string(), port: z.int() }),
  },
  /** A request for the certificate of a new key: of the same one, until a spec has brought that certificate. */
  'drvm.rekey': {
    tags: ['changesContainer'],
    params: z.object({ drvmId: z.string() }),
    result: z.object({ certificateRequest: z.string() }),
  },
  /** Keeps the spec and sees to it that the container runs under it; returns when it is up. */
  'drvm.start': {
    tags: ['changesContainer'],
    params: ContainerSpec,
    result: ContainerState,
  },
  /**
   * Keeps a newer spec and gives it to the container as it runs: limits, peers, primary, certificates. Nothing restarts; one that is
   * stopped stays stopped and gets it at its next start. All of it or (with an error) nothing.
   */
  'drvm.update': {
    tags: ['changesContainer'],
    params: ContainerSpec,
    result: ContainerState,
  },
  /** Stops the container; its files stay. */
  'drvm.stop': {
    tags: ['changesContainer'],
    params: z.object({ drvmId: z.string(), graceMs: z.number().default(5_000) }),
    result: z.object({}),
  },
  /** On the primary's node: suspends the whole DRVM, then stops this container. After an error all programs run on. */
  'drvm.suspend': {
    tags: ['changesContainer'],
    params: z.object({ drvmId: z.string(), timeoutMs: z.number().positive() }),
    /** Null: the container was stopped already. */
    result: SuspendResult.nullable(),
  },
  /** Stops it and removes all that this node holds of the DRVM. */
  'drvm.delete': { params: z.object({ drvmId: z.string() }), result: z.object({}) },
  /** Deletes the files of a `linux` DRVM from the node's storage pool, and so for all nodes. */
  'pool.deleteFolder': {
    params: z.object({ drvmId: z.string() }),
    result: z.object({ wasFound: z.boolean() }),
  },
  /** What the file system of the node's storage pool reports. */
  'pool.measure': {
    params: z.object({}),
    result: z.object({ usedBytes: z.number(), freeBytes: z.number() }),
  },
  /** For a new DRVM that stays stopped: stores its spec and creates its folder in the storage pool, without a container. */
  'drvm.provision': { params: ContainerSpec, result: z.object({}) },
  /** A `file.…` method of ContainerMethods on the folder of a stopped DRVM. Any node of its storage pool serves it. */
  'pool.callFiles': {
    tags: ['bulk'],
    params: z.object({ drvmId: z.string(), dvos: z.string(), method: z.string(), params: z.unknown() }),
    result: z.unknown(),
  },
  /** Opens the agent's own direct link, and returns when it is connected. */
  'node.connect': { params: LinkTicket, result: z.object({}) },
  /** The burn-in check of CPU, memory, disk and clock: seconds, and harmless beside running containers. */
  'node.check': { params: z.object({}), result: NodeCheck },
  /** The health check. A probe only confirms a failure: it repeats recent failures of the prolog and epilog, and clears none. */
  'node.checkHealth': {
    tags: ['routine'],
    params: HealthNeeds.extend({ isProbe: z.boolean() }),
    result: z.array(HealthItem),
  },
  /** The checks of `drvs doctor` that only the node can make. One that does not apply is left out. */
  'node.diagnose': {
    params: z.object({}),
    result: z.object({
      pool: Verdict.optional(),
      checkpoints: Verdict.optional(),
      programs: Verdict.optional(),
      'guest-image': Verdict.optional(),
    }),
  },
  /** Fetches the node's programs again, or rebuilds the default image of its pool. It may take minutes. */
  'node.refresh': {
    params: z.object({ what: z.enum(['programs', 'image']), allowUntested: z.boolean() }),
    result: z.object({ lines: z.array(z.string()) }),
  },
  /** Fails unless guests can be shown these folders of the node. */
  'node.checkFolders': {
    params: SiteAccess.pick({ folders: true }),
    /** `hosts`: by path of a writable folder, the host whose own disk holds it; empty on a network file system. */
    result: z.object({ hosts: z.record(z.string(), z.string()).optional() }),
  },
  /** Fails unless the node has, or can fetch, what outbound access from a private network needs. */
  'node.checkOutbound': { params: z.object({}), result: z.object({}) },
  /** Fails unless the node is on the address's segment. `isInUse`: with `probes`, some host responds to it. */
  'node.checkAddress': {
    params: CampusAddress.omit({ ports: true }).extend({ probes: z.boolean() }),
    result: z.object({ isInUse: z.boolean() }),
  },
  /** For a minute, sends datagrams that consist of `nonce` back to their sender. */
  'node.echo': { params: UdpAddress.extend({ nonce: z.uuid() }), result: z.object({}) },
  /** Whether each target echoes `nonce`. */
  'node.ping': {
    params: z.object({ targets: z.array(UdpAddress).max(16), nonce: z.uuid() }),
    result: z.array(z.boolean()),
  },
  /**
   * Where this agent listens for the others, and a request for its certificate: null when it has a recent one of this authority.
   * The key never leaves the node.
   */
  'cluster.prepare': {
    params: z.object({
      authorityCertificate: z.string().max(16_384),
      /** Its number in the roster; null: it has none yet. */
      number: z.int().nullish(),
      /** By the API's clock, which dates the certificates: an agent whose own is behind must renew in time. */
      nowMs: z.number().optional(),
    }),
    result: z.object({
      address: z.string().max(128),
      certificateRequest: z.string().max(16_384).nullable(),
      /** Its certificate does not bear that number. It may have lost its Raft log, so it must get a new one. */
      needsNumber: z.boolean().optional(),
      /** Of the certificate that it keeps. */
      expiresAtMs: z.int().min(0).max(8e15).optional(),
    }),
  },
  /** Makes the agent the first voter of a new Raft group of the agents. An epoch is given once. */
  'cluster.found': { params: z.object({ epoch: z.int32().min(1) }), result: z.object({}) },
  /** For the leader of that group. Returns at once; heartbeats report what was committed. */
  'cluster.propose': { params: Roster, result: z.object({}) },
  /** Makes the agent a member among the agents of the cluster. All of it is kept, for a time without the API. */
  'cluster.join': {
    params: z.object({
      authorityCertificate: z.string().max(16_384),
      /** null: the one that it has. */
      certificate: z.string().max(16_384).nullable(),
      /** Addresses of other members. */
      seeds: z.array(z.string().max(128)).max(16),
    }),
    result: z.object({}),
  },
  /** What this node stores of the DRVM; null: nothing. */
  'drvm.describe': {
    tags: ['routine'],
    params: z.object({ drvmId: z.string() }),
    result: z.object({ copy: StoredCopy.nullable() }),
  },
  'drvm.list': {
    tags: ['routine'],
    params: z.object({}),
    result: z.array(ContainerState),
  },
  /** Hands a call on to a container; chunks and bodies pass both ways. */
  'container.call': {
    params: z.object({
      drvmId: z.string(),
      method: z.enum(Object.keys(ContainerMethods) as [keyof typeof ContainerMethods]),
      params: z.unknown(),
    }),
    result: z.unknown(),
  },
  /**
   * Stops the containers and then the host, by the command that the node's owner has set. Returns once that is begun.
   * An agent without such a command refuses: one that shares its host with others must never switch it off.
   */
  'node.shutdown': { params: z.object({}), result: z.object({}) },
  /** `bootId` changes with each boot of the host. `canReboot`: the node's owner has set a reboot command. */
  'node.describeBoot': {
    tags: ['routine'],
    params: z.object({}),
    result: z.object({ bootId: z.string().min(1).max(100), canReboot: z.boolean() }),
  },
  /** Runs that command to its end, unless the host is no longer in this boot. */
  'node.reboot': { params: z.object({ bootId: z.string() }), result: z.object({}) },
  /** Tries to reach another node and says what it met at each address. Nothing is sent over a connection that opens. */
  'node.witness': {
    tags: ['routine'],
    params: z.object({
      targets: z.array(z.object({ host: z.string().max(255), port: z.int().min(1).max(65_535) })).max(16),
      timeoutMs: z.int().min(100).max(10_000).default(2_000),
    }),
    result: z.array(WitnessMark),
  },
  ...ImageMethods,
  ...EnvironmentMethods,
} as const satisfies Record<string, MethodContract>;
export type AgentMethod = keyof typeof AgentMethods;

/** Events agent → API over the channel. */
export const AgentEvents = {
  inventory: NodeInventory,
  heartbeat: Heartbeat,
  'container.event': ContainerEvent,
} as const;
