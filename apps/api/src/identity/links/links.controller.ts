import { AccountLinkView, NewAccountLinkView } from '@drvs/contracts';
import { Param, Post, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Public } from '../../platform/access/public.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { LinksService, LinkToken, LinkUse, NewLink, ResetRequest } from './links.service.js';

@RestController('api/v1', 'users')
export class LinksController {
  constructor(private readonly links: LinksService) {}

  @Post('users/:user/links')
  @Endpoint({
    summary: 'Create a one-time invitation or password reset link',
    description: "It replaces the user's earlier links. The current password works until the link is used.",
    response: NewAccountLinkView,
    status: 201,
    problems: ['AccountInactive', 'StateConflict', 'StaleGeneration'],
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @Param('user') reference: string,
    @ParsedBody(NewLink) link: NewLink,
    @Req() request: FastifyRequest,
  ): Promise<NewAccountLinkView> {
    return this.links.create(actor, reference, link, portalUrlOf(request));
  }

  @Public()
  @Post('auth/password-reset')
  @Endpoint({
    summary: 'Request a password reset link by mail',
    description: 'The response does not say whether the account exists.',
    status: 204,
    problems: ['StateConflict'],
    isPublic: true,
  })
  requestReset(@ParsedBody(ResetRequest) request: ResetRequest): Promise<void> {
    return this.links.requestReset(request);
  }

  @Public()
  @Post('auth/links/inspect')
  @Endpoint({
    summary: 'Check an invitation or reset link without using it',
    response: AccountLinkView,
    problems: ['LinkNotValid', 'AccountInactive'],
    isPublic: true,
  })
  inspect(@ParsedBody(LinkToken) { token }: z.infer<typeof LinkToken>): Promise<AccountLinkView> {
    return this.links.inspect(token);
  }

  @Public()
  @Post('auth/links/use')
  @Endpoint({
    summary: 'Set a password with an invitation or reset link',
    description: "It ends the user's sessions and tokens, and does not sign in.",
    response: AccountLinkView,
    problems: ['LinkNotValid', 'AccountInactive', 'CommonPassword'],
    isPublic: true,
  })
  use(@ParsedBody(LinkUse) use: LinkUse, @Req() request: FastifyRequest): Promise<AccountLinkView> {
    return this.links.use(use, request.ip);
  }
}
