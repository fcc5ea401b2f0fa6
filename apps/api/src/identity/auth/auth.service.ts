import { DrvsError, msg, ROLES, type Role, type SessionView, type ViewerView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import type pg from 'pg';
import type { User } from '../../gen/client.js';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { mayDo, requirePermission } from '../../platform/access/permissions.js';
import {
  hashedTextOf,
  isSecretOf,
  newSecret,
  parseApiToken,
  sameSecret,
  sha256,
} from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import type { Statement } from '../../platform/database/actor-statements.js';
import { BatchLoader } from '../../platform/database/batch-loader.js';
import { Database } from '../../platform/database/database.js';
import { clientNetwork } from '../../platform/http/client-network.js';
import { byReference } from '../../platform/http/reference.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { isActive, onHold, requireActive } from './account-state.js';
import { credentialRepository } from './credential.repository.js';
import { LoginThrottle } from './login-throttle.js';
import { verifyPassword } from './password.js';
import { SecondFactor } from './second-factor.js';
import { isLive, needsTotp, SESSION_IDLE_MS } from './session-terms.js';
import { lockIssuer } from './token-lineage.js';
import { hasTotp, type UserRow } from './user.repository.js';

export const SESSION_COOKIE = 'drvs_session';
export const CSRF_HEADER = 'x-csrf-token';
const MAX_USER_AGENT_LENGTH = 300;
/** Sessions and tokens write down that they were used at most this often. */
const TOUCH_EVERY_MS = 60_000;
/** So long one sees what others see; then one is oneself again. */
const VIEW_AS_MS = 15 * 60_000;

export interface Credentials {
  authorization?: string;
  sessionCookie?: string;
  /** A credential that is no header: an SSH key, or an application's cookie. Equal keys give equal results. */
  other?: { key: string; authenticate(): Promise<Authenticated> };
}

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

/** Whose eyes: a department's, which are those of an auditor, or a person's. */
export type ViewedAs = { tenant: string; user?: undefined } | { user: string; tenant?: undefined };

/** No user can have this name. */
export const ANONYMOUS: Actor = {
  userId: null,
  tokenId: null,
  name: '(anonymous)',
  role: 'member',
  tenantId: null,
};

export const LOGIN_THROTTLE = Symbol('LoginThrottle');

interface TokenRow {
  id: string;
  hash: string;
  name: string;
  tenantId: string | null;
  role: string;
  createdById: string | null;
  owner: string | null;
  ownerDisabled: boolean | null;
  ownerExpiresAt: Date | null;
  expiresAt: Date | null;
  revokedAt: Date | null;
  isHeld: boolean;
  lastUsedAt: Date | null;
  /** Of the DRVM to which it is limited. */
  drvmTenantId: string | null;
  hasOwnersRole: boolean | null;
}
interface SessionRow {
  hash: string;
  csrfToken: string;
  method: string;
  createdAt: Date;
  expiresAt: Date;
  userId: string;
  userName: string;
  userRole: string;
  userGeneration: number;
  userDisabled: boolean;
  userExpiresAt: Date | null;
  userTenantId: string | null;
  actingUserId: string | null;
  viewAsTenantId: string | null;
  viewedUserId: string | null;
  viewedName: string | null;
  viewedRole: string | null;
  viewedTenantId: string | null;
  viewUntil: Date | null;
}
export const TOKENS = {
  name: 'auth-tokens',
  text: `SELECT t.id, t.hash, t.name, t.tenant_id AS "tenantId", t.role, t.created_by_id AS "createdById",
      t.expires_at AS "expiresAt", t.revoked_at AS "revokedAt", t.last_used_at AS "lastUsedAt", t.is_held AS "isHeld",
      u.name AS owner, u.disabled AS "ownerDisabled", u.expires_at AS "ownerExpiresAt",
      (SELECT tenant_id FROM drvm WHERE id = t.drvm_id) AS "drvmTenantId",
      u.role = t.role AND u.tenant_id = t.tenant_id AS "hasOwnersRole"
    FROM api_token t LEFT JOIN app_user u ON u.id = t.created_by_id WHERE t.id = ANY($1)`,
};
type LinkedRow = Pick<
  User,
  'id' | 'name' | 'role' | 'tenantId' | 'accountId' | 'generation' | 'disabled' | 'expiresAt'
>;
/** A link never leads to an administrator's rights, which may need a second factor of their own. */
const LINKED = {
  name: 'auth-linked',
  text: `SELECT id, name, role, tenant_id AS "tenantId", account_id AS "accountId", generation, disabled, expires_at AS "expiresAt"
    FROM app_user WHERE id = ANY($1) AND role = 'member'`,
};
const SESSIONS = {
  name: 'auth-sessions',
  text: `SELECT s.hash, s.csrf_token AS "csrfToken", s.expires_at AS "expiresAt", u.id AS "userId", u.name AS "userName",
      u.role AS "userRole", u.tenant_id AS "userTenantId", s.view_as_tenant_id AS "viewAsTenantId",
      v.id AS "viewedUserId", v.name AS "viewedName", v.role AS "viewedRole", v.tenant_id AS "viewedTenantId",
      s.view_until AS "viewUntil", s.acting_user_id AS "actingUserId", u.generation AS "userGeneration",
      s.method, s.created_at AS "createdAt", u.disabled AS "userDisabled", u.expires_at AS "userExpiresAt"
    FROM session s JOIN app_user u ON u.id = s.user_id LEFT JOIN app_user v ON v.id = s.view_as_user_id WHERE s.hash = ANY($1)`,
};

/**
 * Signs in, and authenticates requests. Credentials are looked up anew for every request (those of requests
 * that arrive together in one query): what was revoked a moment ago does not hold any more.
 */
@Injectable()
export class AuthService {
  /** Checks a password that is not the user's own here. The sign-in by LDAP sets it. @returns null if it is wrong there too */
  checkElsewhere: (
    name: string,
    password: string,
    address: string,
    known: UserRow | null,
  ) => Promise<UserRow | null> = async () => null;
  readonly #tokens = this.#loader<TokenRow>(TOKENS, ({ id }) => id);
  readonly #linked = this.#loader<LinkedRow>(LINKED, ({ id }) => id);
  readonly #sessions = this.#loader<SessionRow>(SESSIONS, ({ hash }) => hash);

  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    @Inject(LOGIN_THROTTLE) private readonly throttle: LoginThrottle,
    private readonly settings: SettingsService,
    private readonly factor: SecondFactor,
  ) {}

  /** Null without credentials. @throws DrvsError NotAuthenticated when they are there and do not hold. */
  async authenticate(credentials: Credentials): Promise<Authenticated | null> {
    if (credentials.other) return credentials.other.authenticate();
    if (credentials.authorization !== undefined) return this.#byToken(credentials.authorization);
    if (credentials.sessionCookie) return this.bySessionHash(sha256(credentials.sessionCookie));
    return null;
  }

  /** @throws DrvsError NotAllowed when a session's request to change something lacks the token of its page. */
  requireCsrf(authenticated: Authenticated, header: string | undefined): void {
    if (authenticated.csrfToken === null) return;
    if (header !== undefined && sameSecret(header, authenticated.csrfToken)) return;
    throw new DrvsError('NotAllowed', msg`the header ${CSRF_HEADER} is missing or wrong`, {
      hint: 'Send the csrfToken from the sign-in (or auth/me) response; programs should use an API token instead.',
      field: CSRF_HEADER,
    });
  }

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

  /**
   * A supra-administrator sees what a department sees, or one person with the rights that this one has, for a while, and
   * changes nothing meanwhile. The department finds it in its audit.
   * @throws DrvsError StateConflict for an API token, which has no session, and while already viewing as another user
   */
  async viewAs(authenticated: Authenticated, { tenant, user }: ViewedAs): Promise<ViewerView> {
    const { actor, sessionHash: hash, viewUntil } = authenticated;
    if (viewUntil !== null)
      throw new DrvsError('StateConflict', 'you are already viewing as another user or department', {
        hint: 'End that view first.',
      });
    requirePermission(actor, 'tenant:write');
    if (hash === null)
      throw new DrvsError(
        'StateConflict',
        'viewing as another user or department needs a session, not an API token',
        {
          hint: 'Create a read-only token instead: `drvs token create NAME --tenant TENANT --role auditor --expires 15m`.',
        },
      );
    const until = new Date(Date.now() + VIEW_AS_MS);
    const [eyes, viewed] = await this.database.system(async (tx) => {
      const field = user === undefined ? 'tenant' : 'user';
      const where = byReference(user ?? tenant ?? '');
      const person = user === undefined ? null : await tx.user.findFirst({ where });
      const department = user === undefined ? await tx.tenant.findFirst({ where }) : null;
      const found = person ?? department;
      if (!found)
        throw new DrvsError('NotFound', msg`there is no ${field} ${user ?? tenant}`, {
          field,
          hint: msg`See \`drvs ${field} list\`.`,
        });
      const viewAsTenantId = person === null ? found.id : person.tenantId;
      await credentialRepository.setSessionView(tx, hash, {
        viewAsTenantId,
        viewAsUserId: person?.id ?? null,
        viewUntil: until,
      });
      await this.audit.append(tx, actor, 'auth.view-as', `${field}/${found.name}`, viewAsTenantId, {
        until: until.toISOString(),
      });
      const role = person === null ? 'auditor' : roleOf(person.role);
      return [{ ...actor, role, tenantId: viewAsTenantId }, person?.name ?? null] as const;
    });
    return this.viewer({ ...authenticated, actor: eyes, viewed, viewUntil: until });
  }

  /** One is oneself again; nothing happens to who is. */
  async endViewAs(authenticated: Authenticated): Promise<void> {
    const { actor, sessionHash: hash, viewUntil, viewed } = authenticated;
    if (hash === null || viewUntil === null) return;
    await this.database.system(async (tx) => {
      await credentialRepository.setSessionView(tx, hash, {
        viewAsTenantId: null,
        viewAsUserId: null,
        viewUntil: null,
      });
      const tenant = actor.tenantId && (await tx.tenant.findFirst({ where: { id: actor.tenantId } }));
      const object = viewed === null ? `tenant/${tenant ? tenant.name : actor.tenantId}` : `user/${viewed}`;
      await this.audit.append(tx, actor, 'auth.view-as-end', object, actor.tenantId, {});
    });
  }

  async viewer({ actor, csrfToken, viewUntil, viewed }: Authenticated): Promise<ViewerView> {
    const tenant =
      actor.tenantId === null
        ? null
        : await this.database.unrestricted.tenant.findUnique({ where: { id: actor.tenantId } });
    return {
      id: actor.userId ?? actor.tokenId ?? '',
      name: actor.name,
      role: actor.role,
      tenant: tenant?.name ?? null,
      viewUntil: viewUntil?.toISOString() ?? null,
      viewed,
      ...(csrfToken === null ? {} : { csrfToken }),
    };
  }

  /** Rows by key, those of requests that arrive together in one query. */
  #loader<Row extends pg.QueryResultRow>(
    statement: Statement,
    keyOf: (row: Row) => string,
  ): BatchLoader<null, Row> {
    return new BatchLoader(async (_, keys) => {
      const rows = await this.database.readSystem<Row>(statement, [keys]);
      return new Map(rows.map((row) => [keyOf(row), row]));
    });
  }

  async #byToken(authorization: string): Promise<Authenticated> {
    const token = parseApiToken(/^Bearer +(\S+)$/i.exec(authorization)?.[1] ?? '');
    const row = token && (await this.#tokens.load('', null, token.id));
    if (!token || !row || !isSecretOf(row.hash, hashedTextOf(token.secret, row.drvmTenantId !== null)))
      throw staleToken('is unknown');
    return this.#byTokenRow(row);
  }

  /** For a caller who has proven to have the token before. */
  async byTokenId(id: string): Promise<Authenticated> {
    const row = await this.#tokens.load('', null, id);
    if (!row) throw staleToken('is unknown');
    return this.#byTokenRow(row);
  }

  async #byTokenRow(row: TokenRow): Promise<Authenticated> {
    if (row.revokedAt !== null) throw staleToken('has been revoked');
    if (row.isHeld) throw onHold('NotAuthenticated');
    if (row.expiresAt !== null && row.expiresAt <= new Date()) throw staleToken('has expired');
    if (!isActive({ disabled: row.ownerDisabled ?? false, expiresAt: row.ownerExpiresAt }))
      throw staleToken('belongs to an account that is disabled or has expired');
    if (row.lastUsedAt === null || Date.now() - row.lastUsedAt.getTime() > TOUCH_EVERY_MS) {
      await credentialRepository.markTokenUsed(this.database.unrestricted, row.id);
    }
    return {
      actor: actorOfToken(row),
      csrfToken: null,
      sessionHash: null,
      viewUntil: null,
      viewed: null,
    };
  }

  /** The actor of an account as one of its linked users; null if the link does not hold. */
  async linkedActor(accountId: string, userId: string): Promise<Actor | null> {
    const user = await this.#linked.load('', null, userId);
    if (user?.accountId !== accountId || !isActive(user)) return null;
    return { ...actorOf(user), accountId, userGeneration: user.generation };
  }

  /** @param actingUserId in place of the department that the session has chosen */
  async bySessionHash(hash: string, actingUserId?: string | null): Promise<Authenticated> {
    const session = await this.#sessions.load('', null, hash);
    if (
      !session ||
      !(await isLive(this.settings, session, session.userRole)) ||
      !isActive({ disabled: session.userDisabled, expiresAt: session.userExpiresAt })
    ) {
      throw new DrvsError('NotAuthenticated', 'the session has ended', { hint: 'Sign in again.' });
    }
    const expiresAt = new Date(Date.now() + SESSION_IDLE_MS);
    if (expiresAt.getTime() - session.expiresAt.getTime() > TOUCH_EVERY_MS) {
      await credentialRepository.extendSession(this.database.unrestricted, hash, expiresAt);
    }
    const { userId, userName: name, userRole, userTenantId: tenantId, viewAsTenantId, viewedRole } = session;
    const actor: Actor = {
      userId,
      tokenId: null,
      name,
      role: roleOf(userRole),
      tenantId,
      userGeneration: session.userGeneration,
    };
    // Whoever is no supra-administrator any more sees as itself.
    const isViewing =
      (viewAsTenantId !== null || viewedRole !== null) &&
      (session.viewUntil ?? 0) > new Date() &&
      mayDo(actor, 'tenant:write');
    const viewUntil = isViewing ? session.viewUntil : null;
    const eyes: Pick<Actor, 'role' | 'tenantId' | 'viewedUserId'> =
      viewedRole === null
        ? { role: 'auditor', tenantId: viewAsTenantId }
        : { role: roleOf(viewedRole), tenantId: session.viewedTenantId, viewedUserId: session.viewedUserId };
    const acting = actingUserId ?? session.actingUserId ?? userId;
    const linked = acting === userId ? null : await this.linkedActor(userId, acting);
    return {
      actor: isViewing ? { ...actor, ...eyes } : (linked ?? actor),
      csrfToken: session.csrfToken,
      sessionHash: hash,
      viewUntil,
      viewed: isViewing ? session.viewedName : null,
    };
  }
}

export function actorOf({
  id,
  name,
  role,
  tenantId,
}: Pick<User, 'id' | 'name' | 'role' | 'tenantId'>): Actor {
  return { userId: id, tokenId: null, name, role: roleOf(role), tenantId };
}

function actorOfToken(row: TokenRow): Actor {
  const { id: tokenId, createdById, name, owner, drvmTenantId } = row;
  if (drvmTenantId === null)
    return { userId: createdById, tokenId, name, owner, role: roleOf(row.role), tenantId: row.tenantId };
  const limited = { ownerId: createdById, isPerson: row.hasOwnersRole === true };
  return { userId: null, tokenId, name, owner, role: 'member', tenantId: drvmTenantId, limited };
}

/** The database's check holds roles to the same list. */
export function roleOf(text: string): Role {
  const role = ROLES.find((known) => known === text);
  if (!role) throw new DrvsError('Internal', `the role ${text} is not known to this version`);
  return role;
}

function staleToken(why: string): DrvsError {
  return new DrvsError('NotAuthenticated', msg`the API token ${why}`, {
    hint: 'Create a new one with `drvs token create`, or sign in again with `drvs login URL`.',
  });
}
