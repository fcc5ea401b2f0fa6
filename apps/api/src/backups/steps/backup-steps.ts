import type { OperationKind } from '@drvs/contracts';
import { once, type Phase, type PlannedStep, stepsOf } from '../../operations/operation-plan.js';

export const DEADLINE_MS = {
  // How long a locked repository is waited for; the transfer itself has no limit.
  'backup-store': 7_200_000,
  'backup-verify': 7_200_000,
  'backup-load': 7_200_000,
  'backup-finish': 30_000,
  'backup-prune': 7_200_000,
};
type Action = keyof typeof DEADLINE_MS;
export type BackupPlannedStep = PlannedStep<Action>;

const VERIFY = once('backup-verify', 'verify the backup');
const BACK_UP = [once('backup-store', 'write the backup'), VERIFY];
const RESTORE = [once('backup-load', 'restore the files'), once('backup-finish', 'restart or stop the DRVM')];

const PHASES: Partial<Record<OperationKind, readonly Phase<Action>[]>> = {
  'backup.create': BACK_UP,
  'backup.verify': [VERIFY],
  'backup.prune': [once('backup-prune', 'remove backups and free their space')],
  'drvm.backup': BACK_UP,
  'drvm.restore': [VERIFY, ...RESTORE],
  'drvm.import': RESTORE,
};
export const BACKUP_OPERATIONS = Object.keys(PHASES) as OperationKind[];

export function backupSteps(kind: OperationKind): BackupPlannedStep[] {
  return stepsOf(PHASES[kind] ?? []);
}
