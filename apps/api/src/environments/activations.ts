/** Finds the DRVMs whose tasks or jobs have activated an environment by name. Only their primaries know. */
import { DrvsError } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import type { AgentLinks } from '../cluster/agents/agent-links.js';
import type { Transaction } from '../platform/database/database.js';

const CALLS_AT_ONCE = 16;
const STATUS_TIMEOUT_MS = 10_000;

/** The DRVMs that may be offered all environments of their department. */
export const WITH_OTHER_ENVIRONMENTS = { linuxNumber: { not: null }, seat: null };

/** @returns their names, and the names of those that cannot tell at present */
export async function activatorsOf(
  tx: Transaction,
  links: AgentLinks,
  tenantId: string,
  environment: string,
): Promise<{ using: string[]; silent: string[] }> {
  const drvms = await tx.drvm.findMany({
    where: {
      tenantId,
      ...WITH_OTHER_ENVIRONMENTS,
      // One that has failed or is starting may hold tasks that the shutdown of an agent has saved.
      OR: [
        { state: { in: ['running', 'degraded'] } },
        { wantedState: 'running', state: { not: 'creating' } },
      ],
    },
    select: {
      id: true,
      name: true,
      homeIndex: true,
      slices: { select: { index: true, node: { select: { id: true, name: true } } } },
    },
  });
  const [using, silent]: [string[], string[]] = [[], []];
  await forEachConcurrently(CALLS_AT_ONCE, drvms, async ({ id, name, homeIndex, slices }) => {
    const primary = slices.find(({ index }) => index === homeIndex);
    try {
      const options = { timeoutMs: STATUS_TIMEOUT_MS };
      const reply = primary && (await links.callContainer(primary.node, id, 'container.status', {}, options));
      // Only a container that has the role of the primary reports jobs.
      if (!reply?.result.jobs || reply.result.state === 'starting') silent.push(name);
      else if (reply.result.environments?.includes(environment)) using.push(name);
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      silent.push(name);
    }
  });
  return { using: using.sort(), silent: silent.sort() };
}
