import { z } from 'zod';
import { GuestHardware } from '../guest-hardware.js';
import { LocalizableView, Timestamp } from './common.js';
import { DRVM_STATES, IDLE_ACTIONS } from './enumerations.js';
import { OperationView } from './operations.js';

export const Protection = z
  .object({
    isProtected: z.boolean(),
    reason: z
      .enum(['not-replicated', 'too-few-nodes', 'no-primary', 'no-replica', 'no-quorum'])
      .nullable()
      .describe('Null when it is protected'),
    detail: z.string().describe('The cause and the remedy; empty when it is protected'),
    detailText: LocalizableView.optional().describe('The detail, for translation'),
  })
  .describe('Whether the DRVM would currently survive the loss of any one of its nodes');
export type Protection = z.infer<typeof Protection>;

const DrvmSlice = z.object({
  node: z.string(),
  index: z.int(),
  cpu: z.number(),
  memoryMiB: z.int(),
  diskGiB: z.int(),
  state: z.string(),
  isolation: z.string(),
  isHome: z.boolean().describe("The primary: it runs the DRVM's servers and holds its files"),
  isInStep: z.boolean().describe('An in-sync replica, which can take over when the primary is lost'),
  ceilingCpu: z.number().describe('vCPUs up to which it may borrow'),
  heldCpu: z.number().describe('Its current limit in vCPUs'),
});

export const DrvmView = z.object({
  name: z.string(),
  id: z.string(),
  tenant: z.string(),
  owner: z.string().nullable().describe("A user's name"),
  isPrivate: z.boolean().describe('Hidden from members other than its owner and those it is shared with'),
  onDemand: z.boolean().describe('It holds CPU and memory only while it runs, and starts when it is used'),
  suspended: z.boolean().describe('It is stopped, and its programs continue when it starts'),
  replicate: z.boolean().describe('Programs that are run in it are replicated by default'),
  dvos: z.string(),
  image: z
    .string()
    .nullable()
    .describe('name@digest; null for the built-in image, and for kinds without images'),
  environment: z.string().optional().describe('The name of its software environment, if it has one'),
  accounts: z.enum(['personal', 'site']).optional().describe('Absent if its people share one account'),
  state: z.enum(DRVM_STATES),
  detail: z.string().describe('Why it is not in its desired state'),
  detailText: LocalizableView.optional().describe('The detail, for translation'),
  nodes: z.array(DrvmSlice),
  replicas: z
    .int()
    .describe(
      'The number of nodes that keep its state once all are in sync; with 1, it is lost with its node',
    ),
  guests: z.int().optional().describe('Of a vm DRVM'),
  ...GuestHardware.partial().shape,
  shutdownSeconds: z.int().optional().describe('Of a vm DRVM: how long a guest may take to shut down'),
  memoryReplicas: z.int().optional().describe('Of a vm DRVM: the copies of its remote memory'),
  usableDiskGiB: z
    .number()
    .optional()
    .describe('What its files can occupy: less than the disk of its slices where they hold replicas'),
  protection: Protection.optional(),
  createdAt: Timestamp,
  generation: z.int(),
});
export type DrvmView = z.infer<typeof DrvmView>;
export type DrvmState = DrvmView['state'];

export const DrvmOperationView = z.object({
  operation: OperationView,
  drvm: DrvmView,
  warnings: z.array(z.string()).optional().describe('Of a creation: why it does not get the usual kind'),
});

export const DrvmRulesView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  affinity: z
    .array(z.string())
    .describe(
      'It is placed only on nodes that have all of these DRVMs (tenant~name for those of other tenants)',
    ),
  antiAffinity: z.array(z.string()).describe('It is not placed on nodes that have any of these DRVMs'),
  require: z.array(z.string()).describe('Traits that its nodes must have'),
  forbid: z.array(z.string()).describe('Traits that its nodes must not have'),
  tolerate: z.array(z.string()).describe('Taints that it tolerates'),
  broken: z
    .array(z.object({ node: z.string(), rule: z.string(), reason: z.string() }))
    .describe('Rules that its slices violate. Changing a rule moves nothing; a balance fixes what it can'),
  generation: z.int().describe('The generation of the DRVM'),
});
export type DrvmRulesView = z.infer<typeof DrvmRulesView>;

export const PublishedPort = z.object({
  node: z.string(),
  port: z.int().describe('The port on the node'),
  to: z.int().describe('The port inside the DRVM'),
  from: z.array(z.string()).optional().describe('The ranges that may connect; by default all'),
});

const OpenPortView = z.object({ port: z.int(), from: PublishedPort.shape.from });

export const DrvmNetworkView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  outbound: z
    .array(z.string())
    .describe('What its programs may connect to: internet, or ranges such as 10.1.0.0/16'),
  tenantOutbound: z.array(z.string()).describe('What its tenant is granted besides'),
  publish: z.array(PublishedPort),
  address: z.string().nullable().describe('Its own address on the campus network, which moves with it'),
  open: z.array(OpenPortView).describe('The TCP and UDP ports that clients reach at that address'),
  closedOn: z
    .array(z.string())
    .describe('Nodes whose published ports are closed until the DRVM has a slice there again'),
  generation: z.int().describe('The generation of the DRVM'),
});
export type DrvmNetworkView = z.infer<typeof DrvmNetworkView>;

export const LeaseView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  tenant: z.string(),
  state: z.enum(['active', 'ended']),
  startsAt: Timestamp,
  endsAt: Timestamp,
  filesUntil: Timestamp.nullable().describe(
    'When its files are deleted; null while the lease is active or on hold',
  ),
  keptBecause: z
    .string()
    .optional()
    .describe('Why the DRVM is not deleted although that is due: it has no complete, verified backup'),
  isHeld: z
    .boolean()
    .optional()
    .describe('It is from a restored database that is not confirmed yet, and stops and deletes nothing'),
  keepSeconds: z.int(),
  idleAction: z.enum(IDLE_ACTIONS).nullable(),
  idleAfterSeconds: z.int().nullable(),
  idleSince: Timestamp.nullable(),
  extensions: z.int(),
  generation: z.int(),
});
export type LeaseView = z.infer<typeof LeaseView>;

export const ConsoleTicket = z.object({
  ticket: z.string().describe('Opens the WebSocket /api/v1/console?ticket=… once'),
  expiresAt: Timestamp,
});
export type ConsoleTicket = z.infer<typeof ConsoleTicket>;
