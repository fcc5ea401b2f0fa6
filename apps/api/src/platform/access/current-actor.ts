import { DrvsError, msg } from '@drvs/contracts';
import { createParamDecorator, type ExecutionContext } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import type { Actor, Authenticated } from './actor.js';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set by the guard (REST) or by whoever calls AuthService.authenticate. */
    actor?: Actor;
    authenticated?: Authenticated;
    /** Ends the response when its credential is revoked. Without it the connection is cut. */
    onRevoked?: () => void;
  }
}

export function requireActor(request: FastifyRequest): Actor {
  if (request.actor) return request.actor;
  throw notSignedIn();
}

/** Methods that change nothing (RFC 9110 §9.2.1). */
export const READS = new Set(['GET', 'HEAD', 'OPTIONS']);

/** @throws DrvsError NotAllowed while one sees with the eyes of others: then one changes nothing */
export function requireOneself({ viewUntil, viewed }: Authenticated): void {
  if (viewUntil === null) return;
  throw new DrvsError(
    'NotAllowed',
    msg`you are viewing as ${viewed ?? msg`a department`}, which is read-only`,
    {
      hint: 'End that view first.',
    },
  );
}

export function notSignedIn(): DrvsError {
  return new DrvsError('NotAuthenticated', 'you are not signed in', {
    hint: 'Send `Authorization: Bearer <token>`, or sign in at auth/login.',
  });
}

/** Who asks, as a parameter of a controller's method. */
export const CurrentActor = createParamDecorator((_: unknown, context: ExecutionContext): Actor => {
  const request = context.getArgByIndex<FastifyRequest>(0);
  if (request.authenticated && !READS.has(request.method)) requireOneself(request.authenticated);
  return requireActor(request);
});
