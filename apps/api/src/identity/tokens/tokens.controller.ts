import { NewTokenView, type Page, TokenView } from '@drvs/contracts';
import { Body, Controller, Delete, Get, Header, HttpCode, Param, Post, Query } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse } from '../../platform/openapi/endpoint.js';
import { NewToken, TokensService } from './tokens.service.js';

@ApiTags('tokens')
@Controller('api/v1/tokens')
export class TokensController {
  constructor(private readonly tokens: TokensService) {}

  @Get()
  @Endpoint({
    summary: 'List valid API tokens',
    query: PageQuery,
    response: pageResponse(TokenView),
  })
  list(
    @CurrentActor() actor: Actor,
    @Query(new ZodPipe(PageQuery)) page: PageQuery,
  ): Promise<Page<TokenView>> {
    return this.tokens.list(actor, page);
  }

  @Post()
  @HttpCode(201)
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Create an API token; it is shown only once',
    body: NewToken,
    response: NewTokenView,
    status: 201,
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(NewToken)) token: z.infer<typeof NewToken>,
  ): Promise<NewTokenView> {
    return this.tokens.create(actor, token);
  }

  @Delete(':id')
  @HttpCode(204)
  @Endpoint({ summary: 'Revoke a token, and every token created with it', status: 204, idempotent: true })
  revoke(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<void> {
    return this.tokens.revoke(actor, id);
  }
}
