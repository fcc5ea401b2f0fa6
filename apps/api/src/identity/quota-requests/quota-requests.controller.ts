import { type Page, QuotaRequestView } from '@drvs/contracts';
import { Get, Param, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import {
  NewQuotaRequest,
  QuotaApproval,
  QuotaRefusal,
  QuotaRequestQuery,
  QuotaRequestsService,
} from './quota-requests.service.js';

@RestController('api/v1/quota-requests', 'quota-requests')
export class QuotaRequestsController {
  constructor(private readonly requests: QuotaRequestsService) {}

  @Get()
  @Endpoint({ summary: 'List quota requests, newest first', response: pageResponse(QuotaRequestView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(QuotaRequestQuery) query: QuotaRequestQuery,
  ): Promise<Page<QuotaRequestView>> {
    return this.requests.list(actor, query);
  }

  @Post()
  @Endpoint({
    summary: 'Request a larger quota for a tenant',
    response: QuotaRequestView,
    status: 201,
    problems: ['StateConflict'],
    idempotent: true,
  })
  ask(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewQuotaRequest) request: NewQuotaRequest,
  ): Promise<QuotaRequestView> {
    return this.requests.ask(actor, request);
  }

  @Get(':id')
  @Endpoint({ summary: 'Show a quota request', response: QuotaRequestView })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<QuotaRequestView> {
    return this.requests.show(actor, id);
  }

  @Post(':id/approve')
  @Endpoint({
    summary: 'Approve a quota request in full or in part',
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  approve(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(QuotaApproval) approval: QuotaApproval,
  ): Promise<QuotaRequestView> {
    return this.requests.approve(actor, id, approval);
  }

  @Post(':id/refuse')
  @Endpoint({
    summary: 'Refuse a quota request, with a reason',
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  refuse(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(QuotaRefusal) refusal: QuotaRefusal,
  ): Promise<QuotaRequestView> {
    return this.requests.refuse(actor, id, refusal);
  }

  @Post(':id/withdraw')
  @Endpoint({
    summary: 'Withdraw a quota request',
    response: QuotaRequestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  withdraw(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<QuotaRequestView> {
    return this.requests.withdraw(actor, id);
  }
}
