import { type Page, QuotaRequestView } from '@drvs/contracts';
import { Body, Controller, Get, HttpCode, Param, Post, Query } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse } from '../../platform/openapi/endpoint.js';
import {
  NewQuotaRequest,
  QuotaApproval,
  QuotaRefusal,
  QuotaRequestQuery,
  QuotaRequestsService,
} from './quota-requests.service.js';

@ApiTags('quota-requests')
@Controller('api/v1/quota-requests')
export class QuotaRequestsController {
  constructor(private readonly requests: QuotaRequestsService) {}

  @Get()
  @Endpoint({
    summary: 'Who asked for more, the newest first',
    query: QuotaRequestQuery,
    response: pageResponse(QuotaRequestView),
  })
  list(
    @CurrentActor() actor: Actor,
    @Query(new ZodPipe(QuotaRequestQuery)) query: QuotaRequestQuery,
  ): Promise<Page<QuotaRequestView>> {
    return this.requests.list(actor, query);
  }

  @Post()
  @HttpCode(201)
  @Endpoint({
    summary: 'Ask for more than the quota of a department allows',
    body: NewQuotaRequest,
    response: QuotaRequestView,
    status: 201,
    problems: ['StateConflict'],
    idempotent: true,
  })
  ask(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(NewQuotaRequest)) request: NewQuotaRequest,
  ): Promise<QuotaRequestView> {
    return this.requests.ask(actor, request);
  }

  @Get(':id')
  @Endpoint({ summary: 'One request', response: QuotaRequestView })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<QuotaRequestView> {
    return this.requests.show(actor, id);
  }

  @Post(':id/approve')
  @HttpCode(200)
  @Endpoint({
    summary: 'Raise the quota by what was asked, or by a part of it',
    body: QuotaApproval,
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  approve(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @Body(new ZodPipe(QuotaApproval)) approval: QuotaApproval,
  ): Promise<QuotaRequestView> {
    return this.requests.approve(actor, id, approval);
  }

  @Post(':id/refuse')
  @HttpCode(200)
  @Endpoint({
    summary: 'Leave the quota as it is, and say why',
    body: QuotaRefusal,
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  refuse(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @Body(new ZodPipe(QuotaRefusal)) refusal: QuotaRefusal,
  ): Promise<QuotaRequestView> {
    return this.requests.refuse(actor, id, refusal);
  }

  @Post(':id/withdraw')
  @HttpCode(200)
  @Endpoint({
    summary: 'Take the request back',
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  withdraw(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<QuotaRequestView> {
    return this.requests.withdraw(actor, id);
  }
}
