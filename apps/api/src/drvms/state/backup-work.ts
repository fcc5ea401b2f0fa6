import type { OperationKind } from '@drvs/contracts';
import { z } from 'zod';

/** The operations that make a backup: of a running DRVM or the control plane, and of a stopped DRVM, which it locks. */
export const BACKUP_KINDS = ['backup.create', 'drvm.backup'] satisfies OperationKind[];
export const CONTROL_PLANE = 'control-plane';

/** The `params` of those operations. */
export const BackupWork = z.object({
  /** What is verified, restored or deleted. A new backup has the id of its operation. */
  backup: z.uuid().optional(),
  isControlPlane: z.boolean().optional(),
  isScheduled: z.boolean().optional(),
  verify: z.boolean().optional(),
  ifLost: z.boolean().optional(),
  withGrants: z.boolean().optional(),
  wantedBefore: z.enum(['running', 'stopped']).nullish(),
});
export type BackupWork = z.infer<typeof BackupWork>;
