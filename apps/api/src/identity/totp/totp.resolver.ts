import { TotpSetupView } from '@drvs/contracts';
import { Args, Context, Mutation, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { TotpConfirmation, TotpSetup, WithCode } from './totp.controller.js';
import { TotpService } from './totp.service.js';

const TotpSecret = objectType('TotpSecret', TotpSetupView);

@Resolver()
export class TotpResolver {
  constructor(private readonly totp: TotpService) {}

  @Mutation(() => TotpSecret, {
    description: 'Starts setting up two-factor authentication; needs no session',
  })
  setUpTotp(
    @ParsedArgs(TotpSetup) request: z.infer<typeof TotpSetup>,
    @Context() { session }: GraphqlContext,
  ): Promise<TotpSetupView> {
    return this.totp.setUp(request, session.request.ip);
  }

  @Mutation(() => [String], {
    description: 'Confirms the secret with a first code; returns the recovery codes',
  })
  async enableTotp(
    @ParsedArgs(TotpConfirmation) request: z.infer<typeof TotpConfirmation>,
    @Context() { session }: GraphqlContext,
  ): Promise<string[]> {
    return (await this.totp.enable(request, session.request.ip)).recoveryCodes;
  }

  @Mutation(() => [String], { description: 'Replaces your recovery codes' })
  async renewRecoveryCodes(@Changer() actor: Actor, @Args('code') code: string): Promise<string[]> {
    return (await this.totp.renewRecoveryCodes(actor, WithCode.parse({ code }).code)).recoveryCodes;
  }

  @Mutation(() => Boolean, { description: 'Turns your two-factor authentication off' })
  async disableTotp(@Changer() actor: Actor, @Args('code') code: string): Promise<boolean> {
    await this.totp.disable(actor, WithCode.parse({ code }).code);
    return true;
  }

  @Mutation(() => Boolean, {
    description: "Turns another user's two-factor authentication off, and ends their sessions",
  })
  async resetTotp(@Changer() actor: Actor, @Args('user') user: string): Promise<boolean> {
    await this.totp.reset(actor, user);
    return true;
  }
}
