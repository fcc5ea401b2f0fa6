/** Finds a guest's outbound connections in its slice's connection tracking, which needs no agent in the guest. */

import { type Flow, taskAddress } from '@drvs/contracts';
import type { VmParams } from '../protocol.js';

/** The timeouts of a new network namespace. Each packet restarts one of them. */
const ESTABLISHED_SECONDS = 432_000;
const UNACKNOWLEDGED_SECONDS = 300;

/** A power cut closes no connection, so entries without a packet since the boot are ignored. */
export function trackedPeer(
  flows: readonly Flow[],
  { slot, uptimeSeconds }: VmParams<'vm.findPeer'>,
): string | undefined {
  return flows
    .filter(({ state, task }) => state === 'ESTABLISHED' && task[0] === taskAddress(slot))
    .find(({ seconds }) => seconds <= UNACKNOWLEDGED_SECONDS || ESTABLISHED_SECONDS - seconds < uptimeSeconds)
    ?.peer.join(':');
}
