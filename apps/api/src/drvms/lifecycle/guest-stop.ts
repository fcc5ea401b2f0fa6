/** The parts of a DRVM's stop that concern its guests. */

import { guestStopMs } from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import { z } from 'zod';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { Transaction } from '../../platform/database/database.js';
import type { DrvmRow } from '../state/drvm-view.js';
import { primarySliceOf } from '../state/primary-slice.js';
import { vmSpecOf } from '../state/vm-spec.js';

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
  const { _max } = await tx.event.aggregate({ _max: { id: true } });
  return { shutdownMs: guestStopMs(vm), afterEvent: String(_max.id ?? 0) };
}

/** The texts of the power cuts since the stop was requested. Event ids are compared, because the nodes' clocks differ. */
export async function powerCutsDuring(
  tx: Pick<Transaction, 'event'>,
  { drvmId, params }: OperationContext,
): Promise<string[]> {
  if (typeof params.afterEvent !== 'string') return [];
  const events = await tx.event.findMany({
    where: { id: { gt: BigInt(params.afterEvent) }, drvmId, kind: 'guest.power-cut' },
    orderBy: { id: 'asc' },
  });
  return events.map(({ text }) => text);
}

/** The primary may have stopped already, or be down. The stop then continues as an ordinary one. */
export async function skipShutdown(links: AgentLinks, drvm: DrvmRow): Promise<void> {
  const { nodeId: id, node } = primarySliceOf(drvm);
  await links
    .callContainer({ id, name: node.name }, drvm.id, 'guest.skipShutdown', {}, { timeoutMs: RESPONSE_MS })
    .catch((error: Error) =>
      new Logger('Operations').warn(`forcing the stop of ${drvm.name}: ${error.message}`),
    );
}
