import { type Endpoint, FIRST_USER_SLOT, isEndpoint, MAX_SLOTS, slotOf } from './endpoint.js';
import { EBADSRCDST, ECALLDENIED, OK } from './errors.js';

/** What a process may do in IPC (MINIX struct priv: trap mask, send mask, kernel-call mask). */
export interface Privileges {
  /** Whom it may address: every endpoint, servers only (slots 0..28), or the slots of the set. */
  readonly sendTo: 'all' | 'servers' | ReadonlySet<number>;
  /** send, receive, notify and post too, and not only sendrec. */
  readonly maySend: boolean;
  /** May address tasks (SYSTASK): not at all, with any call, or with the calls (message types) of the set. */
  readonly kernelCalls: boolean | ReadonlySet<number>;
}

/** The default of user slots: sendrec to servers, nothing else. */
export const USER_PRIVILEGES: Privileges = { sendTo: 'servers', maySend: false, kernelCalls: false };
/** A user that exchanges messages with other users too. */
export const PEER_PRIVILEGES: Privileges = { sendTo: 'all', maySend: true, kernelCalls: false };
/** The default of tasks and servers. */
export const SERVER_PRIVILEGES: Privileges = { sendTo: 'all', maySend: true, kernelCalls: true };

/** OK, or why `self` may not address `to`, a task with a call of this `type`. */
export function mayAddress(privileges: Privileges, self: Endpoint, to: number, type: number): number {
  const { sendTo, kernelCalls } = privileges;
  const slot = slotOf(to);
  if (to === self || slot >= MAX_SLOTS || !isEndpoint(to)) return EBADSRCDST;
  if (slot < 0) {
    const isAllowed = typeof kernelCalls === 'boolean' ? kernelCalls : kernelCalls.has(type);
    return isAllowed ? OK : ECALLDENIED;
  }
  if (sendTo === 'all') return OK;
  if (sendTo === 'servers') return slot < FIRST_USER_SLOT ? OK : ECALLDENIED;
  return sendTo.has(slot) ? OK : ECALLDENIED;
}
