import { DrvsError } from '@drvs/contracts';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { WebSocket } from 'ws';
import type { Authenticated } from '../../platform/access/actor.js';
import { requireActor } from '../../platform/access/current-actor.js';
import type { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { type AuthService, type Credentials, CSRF_HEADER, SESSION_COOKIE } from './auth.service.js';
import type { CredentialWatch } from './credential-watch.js';

/** Whoever is behind one request, or one WebSocket. */
export class GraphqlSession {
  authenticated: Authenticated | null = null;
  #refusal: unknown = null;
  credentials: Credentials = {};
  /** The ids of a WebSocket's open subscriptions. */
  readonly subscriptions = new Set<unknown>();

  constructor(
    readonly request: FastifyRequest,
    private readonly auth: AuthService,
    /** Of a WebSocket: set when the first subscription says who it is. */
    readonly socket: WebSocket | null = null,
  ) {}

  /** Invalid credentials are reported only by a field that needs them, so signing in again still works. */
  async authenticate(authorization = this.request.headers.authorization): Promise<void> {
    this.credentials = { authorization, sessionCookie: this.request.cookies?.[SESSION_COOKIE] };
    try {
      this.authenticated = await this.auth.authenticate(this.credentials);
      this.#refusal = null;
    } catch (error) {
      this.authenticated = null;
      this.#refusal = error;
    }
    this.request.authenticated = this.authenticated ?? undefined;
    this.request.actor = this.authenticated?.actor;
  }

  /** @throws DrvsError NotAuthenticated */
  requireAuthenticated(): Authenticated {
    if (this.authenticated) return this.authenticated;
    if (this.#refusal) throw this.#refusal;
    requireActor(this.request);
    throw new DrvsError('NotAuthenticated', 'you are not signed in');
  }

  /** For what changes something. @throws DrvsError NotAllowed without the session's CSRF token */
  requireChanger(): Authenticated {
    const authenticated = this.requireAuthenticated();
    const header = this.request.headers[CSRF_HEADER];
    this.auth.requireCsrf(authenticated, Array.isArray(header) ? header[0] : header);
    return authenticated;
  }
}

export interface GraphqlContext {
  session: GraphqlSession;
  reply?: FastifyReply;
  limits: RateLimits;
  credentialWatch: CredentialWatch;
  /** Of a subscription, as its client chose it. */
  id?: unknown;
}
