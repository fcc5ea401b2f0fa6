/** A lost primary reports its processes only when it is back or replaced, which may be after the resize has ended. */

import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { z } from 'zod';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Database } from '../../platform/database/database.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { isReplicated } from '../model/protection.js';
import { type SpecifiedDrvm, specifiedDrvm } from '../specs/container-spec.js';

/** Time for a failover, or for an agent to reconnect. */
const RESPOND_WITHIN_MS = 15_000;
const RETRY_MS = 250;

/** The container that was the primary of running programs when the resize was accepted. */
export const PrimaryLife = z.object({ index: z.int(), incarnation: z.string() });
export type PrimaryLife = z.infer<typeof PrimaryLife>;

export async function primaryLifeOf(links: AgentLinks, drvm: SpecifiedDrvm): Promise<PrimaryLife> {
  const { index, node } = primarySliceOf(drvm);
  const options = { timeoutMs: RESPOND_WITHIN_MS };
  const { result } = await links.callContainer(node, drvm.id, 'container.status', {}, options);
  return { index, incarnation: result.incarnation };
}

/** @returns the error with which the resize ends, if the DRVM has lost its primary since `before` */
export async function primaryLossSince(
  before: PrimaryLife,
  { database, links }: { database: Database; links: AgentLinks },
  drvmId: string,
  signal: AbortSignal,
): Promise<DrvsError | undefined> {
  for (const deadline = new Deadline(RESPOND_WITHIN_MS); ; await delay(RETRY_MS, undefined, { signal })) {
    const drvm = await specifiedDrvm(database.unrestricted, drvmId);
    const now = await primaryLifeOf(links, drvm).catch(() => null);
    if (now === null && !deadline.hasPassed) continue;
    const hasRestarted = now?.index === before.index && now.incarnation !== before.incarnation;
    // After a restart, a replica takes over and reports what was lost.
    if (now !== null && (!hasRestarted || isReplicated(drvm))) return undefined;
    return new DrvsError(
      'ProcessesLost',
      msg`the primary of ${drvm.name} on ${primarySliceOf(drvm).node.name} was lost during the operation`,
      {
        hint: msg`All its steps are done. See \`drvs drvm show ${drvm.name}\`; \`drvs events\` names the processes that are lost.`,
      },
    );
  }
}
