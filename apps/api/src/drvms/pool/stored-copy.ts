import { DrvsError, type QuarantinedCopy, type StoredCopy } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';

export const AGENT_CALL = { timeoutMs: 60_000 };

/** @returns null when the node has nothing of the DRVM, undefined when its agent is too old to say */
export async function describeCopy(
  agent: AgentCalls,
  drvmId: string,
): Promise<StoredCopy | null | undefined> {
  try {
    return (await agent.call('drvm.describe', { drvmId }, { timeoutMs: 15_000 })).result.copy;
  } catch (error) {
    if (DrvsError.from(error).code === 'NotFound') return undefined;
    throw error;
  }
}

/** What the copy takes itself for. */
export function roleOf(copy: StoredCopy | undefined): QuarantinedCopy['role'] {
  if (copy?.hasFiles === false) return copy.extents ? 'unknown' : 'compute';
  if (!copy?.home) return 'unknown';
  return copy.home.index === copy.index ? 'primary' : 'replica';
}
