import type { AgentCalls } from '../cluster/agents/agent-link.js';

/** To read or write an image of the largest size on a slow pool. */
export const IMAGE_TRANSFER_MS = 3_600_000;

/** The digests that a node's pool lacks, or with `verify` has damaged. */
export async function missingImages(
  agent: AgentCalls,
  digests: string[],
  { verify = false, signal }: { verify?: boolean; signal?: AbortSignal } = {},
): Promise<string[]> {
  const timeoutMs = verify ? IMAGE_TRANSFER_MS : undefined;
  return (await agent.call('image.check', { digests, verify }, { signal, timeoutMs })).result.missing;
}
