/** What the requests that save tasks and those that restore them have in common. */

import { join } from 'node:path';
import { type CheckpointServices, DrvsError, msg } from '@drvs/contracts';
import type { z } from 'zod';
import { type Runtime, StepFailed } from './checkpoint-folder.js';
import { explainRefusal, pinnedError } from './obstacles.js';

export type Options<S extends keyof typeof CheckpointServices> = Omit<
  z.output<(typeof CheckpointServices)[S]['params']>,
  'id' | 'task'
>;

export const copierOf = ({ environment }: Runtime): string =>
  join(environment.CRIU_LIBS_DIR, 'drvs-copy-pages');

export const failed =
  (action: 'save' | 'restore') =>
  (error: unknown): never => {
    if (!(error instanceof StepFailed)) throw error;
    if (action === 'save' && error.isRefusal)
      throw pinnedError(explainRefusal(error.message), { isRefusedByCriu: true });
    const reason =
      action === 'save'
        ? msg`CRIU cannot save it: ${error.message}`
        : msg`CRIU cannot restore it: ${error.message}`;
    throw error.isRefusal
      ? pinnedError(reason, { stage: 'restore', isRefusedByCriu: true })
      : new DrvsError('MigrationFailed', reason);
  };
