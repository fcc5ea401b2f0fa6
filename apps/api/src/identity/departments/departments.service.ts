import { DepartmentView, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { notSignedIn, requireOneself } from '../../platform/access/current-actor.js';
import { sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { isActive } from '../auth/account-state.js';
import { actorOf } from '../auth/actors.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { NO_PASSWORD } from '../auth/password.js';
import { type UserRow, userRepository } from '../auth/user.repository.js';
import { validLink } from '../links/links.service.js';

/**
 * One account in several departments. Each department has a user of its own for the person, which only its administrators
 * manage. The person links that user to their account with its invitation, and a session then switches between them.
 */
export const DepartmentChoice = z.strictObject({
  user: z.string().max(100).describe("The department's name, or the person's user name there"),
});

const MAX_DEPARTMENTS = 50;

@Injectable()
export class DepartmentsService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  /** The account's own comes first. A token stays in its department. */
  async list({ actor, sessionHash, viewUntil }: Authenticated): Promise<DepartmentView[]> {
    if (sessionHash === null || viewUntil !== null) return [];
    const users = await usersOfAccount(this.database.unrestricted, accountOf(actor));
    return users.map(({ id, name, tenant }) => ({
      tenant: tenant?.name ?? null,
      user: name,
      isCurrent: id === actor.userId,
    }));
  }

  async switch(authenticated: Authenticated, reference: string): Promise<DepartmentView> {
    const hash = requireSession(authenticated);
    return this.database.system(async (tx) => {
      const users = await usersOfAccount(tx, accountOf(authenticated.actor));
      const user =
        users.find(({ name }) => name === reference) ??
        users.find(({ tenant }) => tenant?.name === reference);
      if (user) return this.#enter(tx, hash, user, users[0]!, 'auth.switch');
      throw new DrvsError('NotFound', msg`your account has no user in ${reference}`, {
        hint: 'Ask that department for an invitation.',
      });
    });
  }

  /** Accepts an invitation with the account that is signed in, and switches to its department. */
  async join(authenticated: Authenticated, token: string): Promise<DepartmentView> {
    const hash = requireSession(authenticated);
    return this.database.system(async (tx) => {
      const account = await userRepository.lock(tx, accountOf(authenticated.actor));
      const invited = await userRepository.lock(tx, (await validLink(tx, token)).user.id);
      await validLink(tx, token);
      if ((await tx.session.count({ where: { hash } })) === 0) throw notSignedIn();
      requireLinkable(account, invited, await usersOfAccount(tx, account.id));
      await credentialRepository.useLink(tx, sha256(token));
      // An administrator of the account's own department may hold one.
      await credentialRepository.revokeLinksOf(tx, account.id);
      const user = await userRepository.revise(tx, invited.id, { accountId: account.id });
      return this.#enter(tx, hash, user, account, 'user.join');
    });
  }

  async #enter(
    tx: Transaction,
    hash: string,
    user: UserRow,
    account: UserRow,
    action: string,
  ): Promise<DepartmentView> {
    await credentialRepository.setSessionView(tx, hash, { actingUserId: user.id });
    await this.audit.append(tx, actorOf(user), action, `user/${user.name}`, user.tenantId, {
      account: account.name,
    });
    return { tenant: user.tenant?.name ?? null, user: user.name, isCurrent: true };
  }
}

export const accountOf = ({ accountId, userId }: Actor): string => accountId ?? userId!;

/** The account, then the users as whom it can act now. */
export async function usersOfAccount(tx: Transaction, id: string): Promise<UserRow[]> {
  const users = await tx.user.findMany({
    where: { OR: [{ id }, { accountId: id, role: 'member' }] },
    include: { tenant: true },
    orderBy: { name: 'asc' },
  });
  return users.filter(isActive).sort((a, b) => Number(b.id === id) - Number(a.id === id));
}

function requireSession(authenticated: Authenticated): string {
  requireOneself(authenticated);
  if (authenticated.sessionHash !== null) return authenticated.sessionHash;
  throw new DrvsError('StateConflict', 'an API token stays in its department', {
    hint: 'Sign in with `drvs login URL`.',
  });
}

function requireLinkable(account: UserRow, invited: UserRow, users: readonly UserRow[]): void {
  const isUnused =
    invited.passwordHash === NO_PASSWORD && invited.oidcSubject === null && invited.role === 'member';
  if (
    !isUnused ||
    users.length >= MAX_DEPARTMENTS ||
    users.some(({ tenantId }) => tenantId === invited.tenantId)
  )
    throw new DrvsError(
      'StateConflict',
      msg`${invited.name} cannot be added to the account ${account.name}`,
      {
        hint: 'Only a new member of a further department can be added. Choose a password for it instead.',
      },
    );
  if (account.passwordHash !== NO_PASSWORD && !account.hasOwnPassword)
    throw new DrvsError('StateConflict', msg`an administrator may know the password of ${account.name}`, {
      hint: 'Change it under Your account, then open the invitation again.',
    });
}
