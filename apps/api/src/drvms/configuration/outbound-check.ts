import { DrvsError, msg } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';

const CALLS_AT_ONCE = 16;
/** A node may have to download slirp4netns. */
const CHECK_TIMEOUT_MS = 120_000;

/** Withdrawing ranges needs no check, so it works on any node. */
export const addsRange = (before: readonly string[], after: readonly string[] = []): boolean =>
  after.some((range) => !before.includes(range));

/**
 * Refuses an outbound grant that one of these nodes could not honour. A node that is away later reports
 * its slice as degraded.
 */
export async function requireOutboundOn(
  links: AgentLinks,
  nodes: readonly { id: string; name: string }[],
): Promise<void> {
  await forEachConcurrently(CALLS_AT_ONCE, nodes, async ({ id, name }) => {
    try {
      await links.call({ id, name }, 'node.checkOutbound', {}, { timeoutMs: CHECK_TIMEOUT_MS });
    } catch (cause) {
      const { code, message } = DrvsError.from(cause);
      if (code === 'NodeUnreachable') return;
      throw new DrvsError(
        'StateConflict',
        code === 'Timeout'
          ? msg`${name} is still fetching slirp4netns, which outbound access needs`
          : msg`${name}: ${message}`,
        { field: 'outbound', hint: 'Install slirp4netns on the nodes, then grant the access again.', cause },
      );
    }
  });
}
