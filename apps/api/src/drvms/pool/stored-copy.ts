import type { QuarantinedCopy, StoredCopy } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';

export const AGENT_CALL = { timeoutMs: 60_000 };

/** @returns null when the node has nothing of the DRVM */
export async function describeCopy(agent: AgentCalls, drvmId: string): Promise<StoredCopy | null> {
  return (await agent.call('drvm.describe', { drvmId }, { timeoutMs: 15_000 })).result.copy;
}

/** What the copy takes itself for. */
export function roleOf(copy: StoredCopy): QuarantinedCopy['role'] {
  if (!copy.hasFiles) return copy.extents ? 'unknown' : 'compute';
  if (!copy.home) return 'unknown';
  return copy.home.index === copy.index ? 'primary' : 'replica';
}
