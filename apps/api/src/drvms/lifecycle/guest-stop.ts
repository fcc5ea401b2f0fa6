/** The parts of a DRVM's stop that concern its guests. */

import { guestStopMs } from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import { z } from 'zod';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Transaction } from '../../platform/database/database.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { warningParams } from './event-warnings.js';

const RESPONSE_MS = 10_000;

export const StopDrvm = z
  .object({
    force: z
      .boolean()
      .optional()
      .describe('For vm: cut the power of its guests, also during a stop that is under way'),
  })
  .meta({ example: { force: false } });
export type StopDrvm = z.infer<typeof StopDrvm>;

/** What an operation that stops the DRVM has in its `params`. */
export async function guestStopParams(
  tx: Transaction,
  drvm: DrvmRow,
): Promise<{ shutdownMs?: number; afterEvent?: string }> {
  const vm = vmSpecOf(drvm);
  if (vm === undefined) return {};
  return { shutdownMs: guestStopMs(vm), ...(await warningParams(tx)) };
}

/** The primary may have stopped already, or be down. The stop then continues as an ordinary one. */
export async function skipShutdown(links: AgentLinks, drvm: DrvmRow): Promise<void> {
  await links
    .callContainer(primarySliceOf(drvm).node, drvm.id, 'guest.skipShutdown', {}, { timeoutMs: RESPONSE_MS })
    .catch((error: Error) =>
      new Logger('Operations').warn(`forcing the stop of ${drvm.name}: ${error.message}`),
    );
}
