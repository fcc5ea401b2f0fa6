import { z } from 'zod';
import { ContainerSpec } from './container-spec.js';
import { HomePlace } from './container-status.js';
import { WARNING_TEXTS } from './views/common.js';

/** What a node stores of one DRVM, as its agent reads it from disk. */
export const StoredCopy = z.object({
  /** Null when it was never started there, or the file is lost. */
  spec: ContainerSpec.nullable(),
  index: z.int().nullable(),
  wanted: z.enum(['running', 'stopped']),
  /** The newest primary that this copy knows of. */
  home: HomePlace.nullable(),
  /** It holds a file system of the DRVM, current or not. */
  hasFiles: z.boolean(),
  /** Copies of remote extents that it holds. Absent if neither it nor, as far as it knows, the DRVM has had any. */
  extents: z.int().optional(),
  folder: z.string().max(4096),
});
export type StoredCopy = z.infer<typeof StoredCopy>;

export const QuarantinedCopy = z.object({
  drvmId: z.string(),
  name: z.string().nullable(),
  tenant: z.string().nullable(),
  node: z.string(),
  reason: z
    .enum(['unknown', 'newer', 'detached', 'superseded'])
    .describe(
      'unknown: the database has no such DRVM; newer: the node has a later configuration than the database; ' +
        'detached: the DRVM has no such slice; superseded: the slice was removed, but the primary is not known to be intact',
    ),
  role: z.enum(['primary', 'replica', 'compute', 'unknown']).describe('A compute copy holds no files'),
  state: z.string().describe('The state of its container'),
  folder: z.string().nullable().describe('Its path on the node'),
  since: z.string(),
});
export type QuarantinedCopy = z.infer<typeof QuarantinedCopy>;

export const AdoptedDrvm = z.object({
  drvmId: z.string(),
  name: z.string(),
  tenant: z.string(),
  nodes: z.array(z.string()),
  warnings: z.array(z.string()).describe('What could not be restored'),
  ...WARNING_TEXTS,
});
export type AdoptedDrvm = z.infer<typeof AdoptedDrvm>;

export const RecoveryView = z.object({
  restoredAt: z
    .string()
    .nullable()
    .describe('When the restore was detected; null if none awaits confirmation'),
  leases: z
    .array(z.object({ drvm: z.string(), tenant: z.string(), endsAt: z.string(), keepSeconds: z.int() }))
    .describe('They stop and delete nothing until the confirmation, or until they get a new end'),
  deletions: z.array(z.string()).describe('Quarantined DRVMs that the confirmation erases'),
  silentNodes: z
    .array(z.string())
    .describe('Nodes that have not reported since; their DRVMs are closed to members'),
  users: z.int().describe('Number of users who cannot sign in until the confirmation'),
  tokens: z.int().describe('Number of API tokens that are on hold'),
  sshKeys: z.int().describe('Number of SSH keys that are on hold'),
});
export type RecoveryView = z.infer<typeof RecoveryView>;
