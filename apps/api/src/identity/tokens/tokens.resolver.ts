import { NewTokenView, TokenView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { NewToken, TokensService } from './tokens.service.js';

const Token = objectType('Token', TokenView);

const NewTokenObject = objectType('NewTokenObject', NewTokenView);
const TokenConnection = connectionOf(Token);

@Resolver()
export class TokensResolver {
  constructor(private readonly tokens: TokensService) {}

  @Query(() => TokenConnection, { name: 'tokens', description: 'Valid tokens, without their secrets' })
  async tokenList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<TokenView>> {
    return connection(await this.tokens.list(actor, pageQuery(args)), 'id');
  }

  @Mutation(() => NewTokenObject)
  createToken(
    @Changer() actor: Actor,
    @ParsedArgs(NewToken, { drvm: ID }) input: z.infer<typeof NewToken>,
  ): Promise<NewTokenView> {
    return this.tokens.create(actor, input);
  }

  @Mutation(() => ID, { description: 'Returns the id of the revoked token' })
  async revokeToken(@Changer() actor: Actor, @IdArg('id') id: string): Promise<string> {
    await this.tokens.revoke(actor, id);
    return id;
  }
}
