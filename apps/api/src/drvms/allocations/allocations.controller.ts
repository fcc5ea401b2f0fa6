import { AllocationView, type Page } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { AllocationQuery, AllocationsService } from './allocations.service.js';

@RestController('api/v1/allocations', 'allocations')
export class AllocationsController {
  constructor(private readonly allocations: AllocationsService) {}

  @Get()
  @Endpoint({ summary: 'List what each DRVM holds on each node', response: pageResponse(AllocationView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(AllocationQuery) query: z.infer<typeof AllocationQuery>,
  ): Promise<Page<AllocationView>> {
    return this.allocations.list(actor, query);
  }
}
