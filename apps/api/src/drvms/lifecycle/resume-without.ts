/** A task that cannot be restored keeps all others of its DRVM suspended, until the user gives it up by its pid. */
import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, MAX_TASKS } from '@drvs/contracts';
import { z } from 'zod';
import type { OperationContext } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/jobs/node-jobs.js';
import { TRANSIENT_ERRORS } from '../../platform/jobs/transient-errors.js';
import type { ContainerWork } from '../containers/container-work.js';
import { primarySliceOf } from '../state/primary-slice.js';

const RETRY_MS = 200;

export const ResumeDrvm = z
  .strictObject({
    without: z.array(z.int().min(1)).max(MAX_TASKS).optional().meta({
      description: 'Of a linux DRVM: the pids of tasks to end instead, such as one that cannot be restored.',
    }),
  })
  .meta({ example: { without: [] } });
export type ResumeDrvm = z.infer<typeof ResumeDrvm>;

/** @throws DrvsError InvalidInput for a kind that saves its programs in one image */
export function withoutParams({ without = [] }: ResumeDrvm, { dvos }: { dvos: string }): ResumeDrvm {
  if (without.length === 0) return {};
  if (capabilitiesOf(dvos).migration?.unit === 'task') return { without };
  throw new DrvsError('InvalidInput', `the programs of a ${dvos} DRVM resume together`, { field: 'without' });
}

/** Once the containers have been started. */
export async function endUnwantedTasks(
  containers: ContainerWork,
  { drvmId, operationId, params }: OperationContext,
  options: NodeJobOptions,
): Promise<void> {
  const until = Date.now() + options.withinMs;
  const pids = [...((params as ResumeDrvm).without ?? [])];
  while (pids.length > 0) {
    const { nodeId } = primarySliceOf(await containers.drvm(drvmId));
    const kill = { pid: pids[0]!, signal: 'SIGKILL' };
    try {
      await containers.call(nodeId, drvmId, 'process.kill', kill, { ...options, operationId });
      pids.shift();
    } catch (error) {
      const { code } = DrvsError.from(error);
      // It has ended already, perhaps in an earlier attempt of this step.
      if (code === 'NotFound') pids.shift();
      else if (!TRANSIENT_ERRORS.has(code) || Date.now() >= until) throw error;
      else await delay(RETRY_MS, undefined, { signal: options.signal });
    }
  }
}
