/** Finds a guest's outbound connections in its slice's connection tracking, which needs no agent in the guest. */

import { taskAddress } from '@drvs/contracts';
import { UPLINK_ADDRESS } from '../../host/network/addresses.js';
import { parseFlows } from '../../host/network/flows.js';
import type { VmParams } from '../protocol.js';

/** The timeouts of a new network namespace. Each packet restarts one of them. */
const ESTABLISHED_SECONDS = 432_000;
const UNACKNOWLEDGED_SECONDS = 300;

/** A power cut closes no connection, so entries without a packet since the boot are ignored. @param listing of `conntrack -L` */
export function trackedPeer(
  listing: string,
  { slot, uptimeSeconds }: VmParams<'vm.findPeer'>,
): string | undefined {
  return parseFlows(listing, UPLINK_ADDRESS)
    .filter(({ state, task }) => state === 'ESTABLISHED' && task[0] === taskAddress(slot))
    .find(({ seconds }) => seconds <= UNACKNOWLEDGED_SECONDS || ESTABLISHED_SECONDS - seconds < uptimeSeconds)
    ?.peer.join(':');
}
