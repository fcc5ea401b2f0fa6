import { NewTokenView, TokenView } from '@drvs/contracts';
import { Args, ArgsType, Field, Float, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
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
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { NewToken, TokensService } from './tokens.service.js';

const Token = objectType('Token', TokenView);

const NewTokenObject = objectType('NewTokenObject', NewTokenView);
const TokenConnection = connectionOf(Token);

@ArgsType()
class NewTokenArgs {
  @Field() name!: string;
  @Field(() => String, { nullable: true, description: 'Required, except with drvm' }) role?: string;
  @Field(() => ID, { nullable: true, description: 'The only DRVM that the token reaches' }) drvm?: string;
  @Field(() => String, { nullable: true, description: 'With drvm: view, use (the default) or manage' })
  access?: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => Float, { nullable: true, description: 'Without it the token does not expire' })
  expiresInDays?: number;
}

@Resolver()
export class TokensResolver {
  constructor(private readonly tokens: TokensService) {}

  @Query(() => TokenConnection, { name: 'tokens', description: 'Valid tokens, without their secrets' })
  async tokenList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<TokenView>> {
    return connection(await this.tokens.list(actor, pageQuery(args)), 'id');
  }

  @Mutation(() => NewTokenObject)
  createToken(@Changer() actor: Actor, @Args() input: NewTokenArgs): Promise<NewTokenView> {
    return this.tokens.create(actor, NewToken.parse(withoutNulls(input)));
  }

  @Mutation(() => ID, { description: 'Returns the id of the revoked token' })
  async revokeToken(@Changer() actor: Actor, @IdArg('id') id: string): Promise<string> {
    await this.tokens.revoke(actor, id);
    return id;
  }
}
