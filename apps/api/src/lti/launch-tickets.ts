/** A launch that needs a choice in the portal waits under a ticket, which only its browser has, in a cookie. */
import { DrvsError } from '@drvs/contracts';
import { newSecret, sha256 } from '../platform/access/secrets.js';
import { type Transaction, toJson } from '../platform/database/database.js';
import type { Launch } from './launch-token.js';
import { ltiRepository } from './lti.repository.js';

/** Longer than a token is accepted, so that its nonce is remembered for as long. */
export const LAUNCH_KEPT_SECONDS = 30 * 60;

export async function issueTicket(tx: Transaction, nonce: string, launch: Launch): Promise<string> {
  const ticket = newSecret();
  await ltiRepository.keepLaunch(tx, nonce, sha256(ticket), toJson(launch));
  return ticket;
}

/** @throws DrvsError NotFound, also if the launch was by a person in another role */
export async function launchOf(tx: Transaction, ticket: string, role?: 'student' | 'staff'): Promise<Launch> {
  const row = await tx.ltiLaunch.findFirst({
    where: { ticketHash: sha256(ticket), expiresAt: { gt: new Date() } },
  });
  const launch = row?.launch as Launch | undefined;
  if (launch && (role ?? launch.person.role) === launch.person.role) return launch;
  throw launchHasExpired();
}

/** @throws DrvsError NotFound if it was spent before */
export async function spendTicket(tx: Transaction, ticket: string): Promise<void> {
  if (!(await ltiRepository.spendTicket(tx, sha256(ticket)))) throw launchHasExpired();
}

export const launchHasExpired = (): DrvsError =>
  new DrvsError('NotFound', 'this launch has expired or was already used', {
    hint: 'Open the link in Moodle or Canvas again.',
  });
