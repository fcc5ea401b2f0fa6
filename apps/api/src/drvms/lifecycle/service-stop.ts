import { capabilitiesOf, DrvsError, type DvosKind } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { primarySliceOf } from '../model/primary-slice.js';
import type { SliceJobs } from './slice-jobs.js';

/** The queue kills a service 30 s after SIGTERM. */
const SHUTDOWN_MS = 33_000;
const RESPONSE_MS = 3_000;
const POLL_MS = 250;

/**
 * Gives a DRVM's services more time to shut down than a stop gives to other tasks. If the primary is down, suspended or of an
 * earlier release, the stop goes on without that.
 */
export async function shutDownServices(
  links: AgentLinks,
  drvm: Awaited<ReturnType<SliceJobs['drvm']>>,
  signal: AbortSignal,
): Promise<void> {
  if (!capabilitiesOf(drvm.dvos as DvosKind).slurmJobs || drvm.suspendedAt !== null) return;
  const haveEnded = async (): Promise<boolean> => {
    const { node } = primarySliceOf(drvm);
    const options = { timeoutMs: RESPONSE_MS, signal };
    return (await links.callContainer(node, drvm.id, 'service.shutDown', {}, options)).result.left === 0;
  };
  await poll(haveEnded, { timeoutMs: SHUTDOWN_MS, intervalMs: POLL_MS, signal }).catch((error: unknown) => {
    if (!(error instanceof DrvsError)) throw error;
  });
}
