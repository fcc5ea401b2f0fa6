import { AdoptedDrvm, QuarantinedCopy } from '@drvs/contracts';
import { Get, Param, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { AdoptionRequest, AdoptionService } from './adoption.service.js';
import { PurgeRequest, QuarantineService } from './quarantine.service.js';

@RestController('api/v1/quarantine', 'quarantine')
export class QuarantineController {
  constructor(
    private readonly quarantine: QuarantineService,
    private readonly adoption: AdoptionService,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List copies of DRVMs on nodes that the database cannot account for',
    response: z.array(QuarantinedCopy),
  })
  list(@CurrentActor() actor: Actor): Promise<QuarantinedCopy[]> {
    return this.quarantine.list(actor);
  }

  @Post(':drvm/adopt')
  @Endpoint({
    summary: 'Record a quarantined DRVM as its nodes have it',
    response: AdoptedDrvm,
    idempotent: true,
    problems: [
      'StateConflict',
      'AlreadyExists',
      'OperationUnderWay',
      'InsufficientResources',
      'NodeUnreachable',
    ],
  })
  adopt(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(AdoptionRequest) request: AdoptionRequest,
  ): Promise<AdoptedDrvm> {
    return this.adoption.adopt(actor, reference, request);
  }

  @Post(':drvm/purge')
  @Endpoint({
    summary: 'Erase the quarantined copies of a DRVM',
    response: z.array(QuarantinedCopy),
    idempotent: true,
    problems: ['StateConflict', 'NodeUnreachable'],
  })
  purge(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(PurgeRequest) request: PurgeRequest,
  ): Promise<QuarantinedCopy[]> {
    return this.quarantine.purge(actor, reference, request);
  }
}
