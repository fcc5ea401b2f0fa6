import { AccountLinkView, NewAccountLinkView } from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { LinksService, LinkToken, LinkUse, NewLink, ResetRequest } from './links.service.js';

const AccountLink = objectType('AccountLink', AccountLinkView);
const NewAccountLink = objectType('NewAccountLink', NewAccountLinkView);
const AccountLinkInput = inputType('AccountLinkInput', NewLink);

@Resolver()
export class LinksResolver {
  constructor(private readonly links: LinksService) {}

  @Mutation(() => NewAccountLink, {
    description: "A one-time invitation or reset link; it replaces the user's earlier ones",
  })
  createAccountLink(
    @Changer() actor: Actor,
    @Args('user') user: string,
    @ParsedArg('input', AccountLinkInput) input: NewLink,
    @Context() { session }: GraphqlContext,
  ): Promise<NewAccountLinkView> {
    return this.links.create(actor, user, input, portalUrlOf(session.request));
  }

  @Query(() => Boolean, { description: 'Whether users can request a reset by mail; needs no authentication' })
  offersPasswordReset(): Promise<boolean> {
    return this.links.offersReset();
  }

  @Mutation(() => Boolean, { description: 'True whether or not the account exists; needs no authentication' })
  async requestPasswordReset(
    @ParsedArgs(ResetRequest) request: z.infer<typeof ResetRequest>,
  ): Promise<boolean> {
    await this.links.requestReset(request);
    return true;
  }

  @Query(() => AccountLink, { description: 'Checks a link without using it; needs no authentication' })
  accountLink(@Args('token') token: string): Promise<AccountLinkView> {
    return this.links.inspect(LinkToken.parse({ token }).token);
  }

  @Mutation(() => AccountLink, {
    description: 'Sets the password, without signing in; needs no authentication',
  })
  useAccountLink(
    @ParsedArgs(LinkUse) request: z.infer<typeof LinkUse>,
    @Context() { session }: GraphqlContext,
  ): Promise<AccountLinkView> {
    return this.links.use(request, session.request.ip);
  }
}
