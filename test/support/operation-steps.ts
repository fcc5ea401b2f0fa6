import type { OperationKind } from '@drvs/contracts';
import { BACKUP_OPERATIONS, backupSteps } from '../../apps/api/src/backups/steps/backup-steps.js';
import { OpenExecutor } from '../../apps/api/src/courses/open-executor.js';
import { LIFECYCLE_OPERATIONS, lifecycleSteps } from '../../apps/api/src/drvms/lifecycle/lifecycle-steps.js';
import { resizeSteps } from '../../apps/api/src/drvms/resize/resize-steps.js';
import {
  ENVIRONMENT_OPERATIONS,
  environmentSteps,
} from '../../apps/api/src/environments/environment-steps.js';
import { IMAGE_OPERATIONS, imageSteps } from '../../apps/api/src/images/image-steps.js';
import { type PlannedSlice, type PlannedStep } from '../../apps/api/src/operations/operation-plan.js';
import { planSteps } from '../../apps/api/src/orchestration/plans/plan-steps.js';
import { POWER_OPERATIONS, powerSteps } from '../../apps/api/src/orchestration/power/power-steps.js';
import { RefreshExecutor } from '../../apps/api/src/orchestration/refresh/refresh-executor.js';

/** The steps of an operation that has no parameters. */
export function planOperation(kind: OperationKind, slices: readonly PlannedSlice[]): PlannedStep[] {
  if (LIFECYCLE_OPERATIONS.includes(kind)) return lifecycleSteps(kind, slices);
  if (BACKUP_OPERATIONS.includes(kind)) return backupSteps(kind);
  if (IMAGE_OPERATIONS.includes(kind)) return imageSteps(kind);
  if (ENVIRONMENT_OPERATIONS.includes(kind)) return environmentSteps(kind);
  if (POWER_OPERATIONS.includes(kind)) return powerSteps(kind);
  if (kind === 'drvm.resize' || kind === 'drvm.reconfigure') return resizeSteps([]);
  if (kind === 'drvm.open') return OpenExecutor.prototype.plan();
  if (kind === 'plan.apply') return planSteps([]);
  if (kind === 'node.maintain') return [];
  if (kind === 'node.refresh') {
    const nodes = [{ id: 'n', name: 'node1' }];
    return RefreshExecutor.prototype.plan(kind, slices, { nodes, builders: nodes, allowUntested: false });
  }
  throw new Error(`no steps are known for ${kind}`);
}
