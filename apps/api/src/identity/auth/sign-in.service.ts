import { DrvsError, type SessionView, type ViewerView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { clientNetwork } from '../../platform/http/client-network.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { isActive, onHold, requireActive } from './account-state.js';
import { ANONYMOUS, actorOf } from './actors.js';
import { credentialRepository } from './credential.repository.js';
import { LoginThrottle } from './login-throttle.js';
import { verifyPassword } from './password.js';
import { SecondFactor } from './second-factor.js';
import { needsTotp, SESSION_IDLE_MS } from './session-terms.js';
import { lockIssuer } from './token-lineage.js';
import { hasTotp, type UserRow } from './user.repository.js';

const MAX_USER_AGENT_LENGTH = 300;

export const LOGIN_THROTTLE = Symbol('LoginThrottle');

/** Where a sign-in comes from. */
export interface Client {
  address: string;
  userAgent: string | null;
}

export const clientOf = ({ ip, headers }: FastifyRequest): Client => ({
  address: ip,
  userAgent: headers['user-agent']?.slice(0, MAX_USER_AGENT_LENGTH) ?? null,
});

export interface SignedIn {
  viewer: ViewerView;
  csrfToken: string;
  /** The session's, for the browser alone. */
  cookie: string;
  expiresAt: Date;
  actor: Actor;
}

/** Checks passwords and one-time codes, and opens and ends sessions. */
@Injectable()
export class SignInService {
  /** Checks a password that is not the user's own here. The sign-in by LDAP sets it. @returns null if it is wrong there too */
  checkElsewhere: (
    name: string,
    password: string,
    address: string,
    known: UserRow | null,
  ) => Promise<UserRow | null> = async () => null;

  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    @Inject(LOGIN_THROTTLE) private readonly throttle: LoginThrottle,
    private readonly settings: SettingsService,
    private readonly factor: SecondFactor,
  ) {}

  /** @throws DrvsError as `checkPassword`; CodeRequired, CodeRejected, TotpSetupRequired */
  async login(
    { name, password, code }: { name: string; password: string; code?: string },
    client: Client,
  ): Promise<SignedIn> {
    const { address } = client;
    const user = await this.checkPassword(name, password, address);
    if (!hasTotp(user)) {
      if (!(await needsTotp(this.settings, user.role))) return this.signIn(user, 'password', client);
      throw new DrvsError('TotpSetupRequired', 'administrators must set up two-factor authentication', {
        hint: 'Sign in to the portal, or run `drvs totp enable URL`.',
      });
    }
    if (code === undefined)
      throw new DrvsError('CodeRequired', 'this account also needs a one-time code', {
        field: 'code',
        hint: 'Give the code from your authenticator app, or a recovery code.',
      });
    await this.factor.spend(user, code).catch(async (error: unknown) => {
      if (DrvsError.from(error).code === 'CodeRejected')
        await this.recordFailedLogin(user.name, user.tenantId, { address, reason: 'wrong code' });
      throw error;
    });
    return this.signIn(user, 'totp', client);
  }

  /** @throws DrvsError NotAuthenticated, AccountInactive, TooManyRequests */
  async checkPassword(typedName: string, password: string, address: string): Promise<UserRow> {
    const name = typedName.toLowerCase();
    let user = await this.database.unrestricted.user.findUnique({
      where: { name },
      include: { tenant: true },
    });
    const passwordHash = user?.passwordHash ?? null;
    // Counted per password, so that a reset unlocks the account in every API process.
    const account = sha256(`${name}/${passwordHash}`);
    const isRight = await this.throttle.attempt(account, clientNetwork(address), async () => {
      if (await verifyPassword(passwordHash, password)) return true;
      const proven = await this.checkElsewhere(name, password, address, user);
      user = proven ?? user;
      return proven !== null;
    });
    if (!user || !isRight) {
      const reason = user ? 'wrong password' : 'unknown user';
      await this.recordFailedLogin(name, user?.tenantId ?? null, { address, reason });
      throw new DrvsError('NotAuthenticated', 'the name or the password is wrong', {
        field: 'password',
        hint: 'An administrator can set a new password.',
      });
    }
    if (!isActive(user))
      await this.recordFailedLogin(name, user.tenantId, { address, reason: 'inactive account' });
    requireActive(user);
    if (user.isHeld) throw onHold('AccountInactive');
    return user;
  }

  recordFailedLogin(name: string, tenantId: string | null, details: Record<string, string>): Promise<void> {
    return this.audit.record(ANONYMOUS, 'auth.login.failed', `user/${name}`, tenantId, details);
  }

  /** A session for an active user whose identity is proven. @param by the identity provider that proved it */
  async signIn(user: UserRow, method: SessionView['method'], client: Client, by?: string): Promise<SignedIn> {
    if (user.isHeld) throw onHold('AccountInactive');
    const cookie = newSecret();
    const csrfToken = newSecret();
    const expiresAt = new Date(Date.now() + SESSION_IDLE_MS);
    const actor = actorOf(user);
    const how = { address: client.address, method, by };
    await this.database.system(async (tx) => {
      await lockIssuer(tx, { ...actor, userGeneration: user.generation });
      await credentialRepository.createSession(tx, {
        hash: sha256(cookie),
        userId: user.id,
        csrfToken,
        expiresAt,
        method,
        ...client,
      });
      await this.audit.append(tx, actor, 'auth.login', `user/${user.name}`, user.tenantId, how);
    });
    const viewer: ViewerView = {
      id: user.id,
      name: user.name,
      role: actor.role,
      tenant: user.tenant?.name ?? null,
      viewUntil: null,
      viewed: null,
    };
    return { viewer, csrfToken, cookie, expiresAt, actor };
  }

  async logout(authenticated: Authenticated): Promise<void> {
    const { sessionHash, actor } = authenticated;
    if (sessionHash === null) {
      throw new DrvsError('StateConflict', 'an API token has no session to end', {
        hint: 'Revoke the token instead: `drvs token revoke ID`.',
      });
    }
    await this.database.system(async (tx) => {
      await credentialRepository.endSessions(tx, { hash: sessionHash });
      await this.audit.append(tx, actor, 'auth.logout', `user/${actor.name}`, actor.tenantId, {});
    });
  }
}
