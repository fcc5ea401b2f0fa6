import type { Localizable, OperationKind } from '@drvs/contracts';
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
  /** The new backup is kept until this time, and then removed. */
  keptUntil: z.iso.datetime().optional(),
  /** Of the backup before a deletion: the generation of the lease that has ended. */
  finalFor: z.int().optional(),
  verify: z.boolean().optional(),
  ifLost: z.boolean().optional(),
  ifNewest: z.boolean().optional(),
  withGrants: z.boolean().optional(),
  /** The id of the image that was recorded for a new DRVM. */
  newImage: z.uuid().optional(),
  /** The settings of the backup that a new DRVM did not get. */
  warnings: z.array(z.string()).optional(),
  warningTexts: z.array(z.custom<Localizable>()).optional(),
  wantedBefore: z.enum(['running', 'stopped']).nullish(),
});
export type BackupWork = z.infer<typeof BackupWork>;
