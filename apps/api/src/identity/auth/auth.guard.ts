import { type CanActivate, type ExecutionContext, Injectable } from '@nestjs/common';
import { Reflector } from '@nestjs/core';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { notSignedIn, READS } from '../../platform/access/current-actor.js';
import { IS_PUBLIC } from '../../platform/access/public.js';
import { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { AuthService, CSRF_HEADER, SESSION_COOKIE } from './auth.service.js';
import { CredentialWatch } from './credential-watch.js';

/** Every REST call is refused unless it is signed in, or marked Public. GraphQL asks AuthService by itself. */
@Injectable()
export class AuthGuard implements CanActivate {
  constructor(
    private readonly auth: AuthService,
    private readonly reflector: Reflector,
    private readonly limits: RateLimits,
    private readonly credentials: CredentialWatch,
  ) {}

  /** @throws DrvsError NotAuthenticated, NotAllowed without a session's CSRF token, TooManyRequests */
  canActivate(context: ExecutionContext): boolean | Promise<boolean> {
    if (context.getType<'http' | 'graphql'>() !== 'http') return true;
    if (this.reflector.getAllAndOverride<boolean>(IS_PUBLIC, [context.getHandler(), context.getClass()]))
      return true;
    // As switchToHttp gives them, which makes an object with three functions each time.
    return this.#admit(context.getArgByIndex(0), context.getArgByIndex(1));
  }

  async #admit(request: FastifyRequest, reply: FastifyReply): Promise<true> {
    const { authorization, [CSRF_HEADER]: csrf } = request.headers;
    const credentials = { authorization, sessionCookie: request.cookies?.[SESSION_COOKIE] };
    const authenticated = await this.auth.authenticate(credentials);
    if (!authenticated) throw notSignedIn();
    request.authenticated = authenticated;
    request.actor = authenticated.actor;
    if (!READS.has(request.method))
      this.auth.requireCsrf(authenticated, Array.isArray(csrf) ? csrf[0] : csrf);
    const charged = this.limits.charge(authenticated.actor, reply);
    if (charged) await charged;
    if (!reply.raw.destroyed) {
      const unwatch = this.credentials.watch(credentials, authenticated, () => endStream(request, reply));
      reply.raw.on('close', unwatch);
    }
    return true;
  }
}

/** A change that has arrived whole still gets its response: it may be the very one that revoked the credential. */
function endStream(request: FastifyRequest, reply: FastifyReply): void {
  if (request.onRevoked) request.onRevoked();
  else if (READS.has(request.method) || !request.raw.complete || reply.raw.headersSent) reply.raw.destroy();
}
