import { AccountLinkView, NewAccountLinkView } from '@drvs/contracts';
import { Body, Controller, HttpCode, Param, Post, Req } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { FastifyRequest } from 'fastify';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Public } from '../../platform/access/public.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { LinksService, LinkToken, LinkUse, NewLink, ResetRequest } from './links.service.js';

@ApiTags('users')
@Controller('api/v1')
export class LinksController {
  constructor(private readonly links: LinksService) {}

  @Post('users/:user/links')
  @HttpCode(201)
  @Endpoint({
    summary: 'Create a one-time invitation or password reset link',
    description: "It replaces the user's earlier links. The current password works until the link is used.",
    body: NewLink,
    response: NewAccountLinkView,
    status: 201,
    problems: ['AccountInactive', 'StateConflict', 'StaleGeneration'],
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @Param('user') reference: string,
    @Body(new ZodPipe(NewLink)) link: NewLink,
    @Req() request: FastifyRequest,
  ): Promise<NewAccountLinkView> {
    return this.links.create(actor, reference, link, portalUrlOf(request));
  }

  @Public()
  @Post('auth/password-reset')
  @HttpCode(204)
  @Endpoint({
    summary: 'Request a password reset link by mail',
    description: 'The response does not say whether the account exists.',
    body: ResetRequest,
    status: 204,
    problems: ['StateConflict'],
    isPublic: true,
  })
  requestReset(@Body(new ZodPipe(ResetRequest)) request: ResetRequest): Promise<void> {
    return this.links.requestReset(request);
  }

  @Public()
  @Post('auth/links/inspect')
  @HttpCode(200)
  @Endpoint({
    summary: 'Check an invitation or reset link without using it',
    body: LinkToken,
    response: AccountLinkView,
    problems: ['LinkNotValid', 'AccountInactive'],
    isPublic: true,
  })
  inspect(@Body(new ZodPipe(LinkToken)) { token }: z.infer<typeof LinkToken>): Promise<AccountLinkView> {
    return this.links.inspect(token);
  }

  @Public()
  @Post('auth/links/use')
  @HttpCode(200)
  @Endpoint({
    summary: 'Set a password with an invitation or reset link',
    description: "It ends the user's sessions and tokens, and does not sign in.",
    body: LinkUse,
    response: AccountLinkView,
    problems: ['LinkNotValid', 'AccountInactive', 'CommonPassword'],
    isPublic: true,
  })
  use(@Body(new ZodPipe(LinkUse)) use: LinkUse, @Req() request: FastifyRequest): Promise<AccountLinkView> {
    return this.links.use(use, request.ip);
  }
}
