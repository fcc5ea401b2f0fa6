import { createParamDecorator, type ExecutionContext } from '@nestjs/common';
import { GqlExecutionContext } from '@nestjs/graphql';
import type { Actor, Authenticated } from '../access/actor.js';
import { requireOneself } from '../access/current-actor.js';

/** What the decorators need of the session in a request's context. */
interface Session {
  requireAuthenticated(): Authenticated;
  requireChanger(): Authenticated;
}

const sessionOf = (context: ExecutionContext): Session =>
  GqlExecutionContext.create(context).getContext<{ session: Session }>().session;

/** Who asks, in a query. */
export const Reader = createParamDecorator(
  (_: unknown, context: ExecutionContext): Actor => sessionOf(context).requireAuthenticated().actor,
);

/** Who asks, in a mutation. */
export const Changer = createParamDecorator((_: unknown, context: ExecutionContext): Actor => {
  const authenticated = sessionOf(context).requireChanger();
  requireOneself(authenticated);
  return authenticated.actor;
});
