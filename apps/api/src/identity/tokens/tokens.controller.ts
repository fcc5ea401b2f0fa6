import { NewTokenView, type Page, TokenView } from '@drvs/contracts';
import { Delete, Get, Header, Param, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { NewToken, TokensService } from './tokens.service.js';

@RestController('api/v1/tokens', 'tokens')
export class TokensController {
  constructor(private readonly tokens: TokensService) {}

  @Get()
  @Endpoint({ summary: 'List valid API tokens', response: pageResponse(TokenView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<TokenView>> {
    return this.tokens.list(actor, page);
  }

  @Post()
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Create an API token; it is shown only once',
    response: NewTokenView,
    status: 201,
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewToken) token: z.infer<typeof NewToken>,
  ): Promise<NewTokenView> {
    return this.tokens.create(actor, token);
  }

  @Delete(':id')
  @Endpoint({ summary: 'Revoke a token, and every token created with it', status: 204, idempotent: true })
  revoke(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<void> {
    return this.tokens.revoke(actor, id);
  }
}
