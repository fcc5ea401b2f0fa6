import { SessionView } from '@drvs/contracts';
import { Args, Context, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { SessionsService } from './sessions.service.js';

const Session = objectType('Session', SessionView);

@Resolver()
export class SessionsResolver {
  constructor(private readonly sessions: SessionsService) {}

  @Query(() => [Session], { name: 'sessions', description: "A user's sessions, newest first" })
  list(
    @Reader() actor: Actor,
    @Args('user') user: string,
    @Context() { session }: GraphqlContext,
  ): Promise<SessionView[]> {
    return this.sessions.list(actor, user, session.requireAuthenticated().sessionHash);
  }

  @Mutation(() => ID)
  async endSession(
    @Changer() actor: Actor,
    @Args('user') user: string,
    @IdArg('id') id: string,
  ): Promise<string> {
    await this.sessions.end(actor, user, id);
    return id;
  }

  @Mutation(() => Int, {
    description: "Ends all of a user's sessions except that of this request; returns how many",
  })
  endSessions(
    @Changer() actor: Actor,
    @Args('user') user: string,
    @Context() { session }: GraphqlContext,
  ): Promise<number> {
    return this.sessions.endOthers(actor, user, session.requireAuthenticated().sessionHash);
  }
}
