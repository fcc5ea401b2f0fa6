/** Ends the suspended tasks that the user names, in place of resuming them. */

import { DrvsError, hasNativeTasks, MAX_TASKS, msg } from '@drvs/contracts';
import { z } from 'zod';
import { retry } from '../../operations/retry.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { primarySliceOf } from '../model/primary-slice.js';
import type { ContainerWork } from '../slice-changes/container-work.js';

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
  if (hasNativeTasks({ dvos })) return { without };
  throw new DrvsError('InvalidInput', msg`the programs of a ${dvos} DRVM resume together`, {
    field: 'without',
  });
}

/** Once the containers have been started. */
export async function endUnwantedTasks(
  containers: ContainerWork,
  { drvmId, params }: OperationContext,
  options: NodeJobOptions,
): Promise<void> {
  for (const pid of (params as ResumeDrvm).without ?? []) {
    await retry({ pauseMs: RETRY_MS }, options, async () => {
      const { nodeId } = primarySliceOf(await containers.drvm(drvmId));
      const kill = { pid, signal: 'SIGKILL' };
      await containers.call(nodeId, drvmId, 'process.kill', kill, options).catch((error: unknown) => {
        // It has ended already, perhaps in an earlier attempt of this step.
        if (DrvsError.from(error).code !== 'NotFound') throw error;
      });
    });
  }
}
