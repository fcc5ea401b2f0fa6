/** A DRVM on demand whose files are in a storage pool is created without a container. */

import { ContainerSpec, hasOfflineFiles } from '@drvs/contracts';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';

/** The output of its `start` step. */
export const PROVISIONED = 'provisioned';

/** @returns false if containers must start: several slices prove that they share one pool */
export async function provision(
  links: AgentLinks,
  { kind, slices: [slice, other] }: OperationContext,
  spec: ContainerSpec,
  { signal, withinMs: timeoutMs }: NodeJobOptions,
): Promise<boolean> {
  if (kind !== 'drvm.create' || !spec.storageOnly || !hasOfflineFiles(spec.dvos) || !slice || other)
    return false;
  try {
    await links.call({ id: slice.nodeId, name: slice.nodeName }, 'drvm.provision', spec, {
      signal,
      timeoutMs,
    });
    return true;
  } catch {
    // The start waits for an agent that is away, and reports any lasting cause.
    signal.throwIfAborted();
    return false;
  }
}

export const isProvisioned = (context: OperationContext): boolean =>
  context.slices.some(({ index }) => context.outputOf('start', index) === PROVISIONED);
