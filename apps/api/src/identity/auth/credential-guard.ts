/**
 * Decides who may give another user a way to sign in: a password, a link, an e-mail address, a linked identity, or the
 * removal of a second factor. Sessions, tokens and SSH keys are issued only to the caller, under `lockIssuer`.
 */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { NO_PASSWORD } from './password.js';

/** Only a supra-administrator may issue credentials for a site account, or for an administrator who can already sign in. */
export function refusalToIssue(actor: Actor, user: User): DrvsError | null {
  const { id, name, role, passwordHash, oidcSubject, siteAccount } = user;
  if (actor.role === 'supra-admin' || id === actor.userId) return null;
  if (siteAccount !== null)
    return refused(msg`${name} has one of the site's accounts, so you cannot change how they sign in`);
  if (role === 'tenant-admin' && (passwordHash !== NO_PASSWORD || oidcSubject !== null))
    return refused(msg`${name} is an administrator too, so you cannot change how they sign in`);
  return null;
}

/** The caller has checked that the actor administers or teaches the user. @throws DrvsError NotAllowed */
export function requireMayIssue(actor: Actor, user: User): void {
  const refusal = refusalToIssue(actor, user);
  if (refusal) throw refusal;
}

const refused = (message: Localizable): DrvsError =>
  new DrvsError('NotAllowed', message, { hint: 'Ask a supra-administrator.' });
