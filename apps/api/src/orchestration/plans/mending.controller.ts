import { OperationView } from '@drvs/contracts';
import { Param, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { PlansService } from './plans.service.js';

@RestController('api/v1/drvms/:drvm/rules/mend', 'drvms')
export class MendingController {
  constructor(private readonly plans: PlansService) {}

  @Post()
  @Endpoint({
    summary: "Move a DRVM's slices that violate its placement rules; other DRVMs do not move",
    ...STARTS_OPERATION,
    problems: ['StateConflict', 'StaleGeneration', 'OperationUnderWay'],
  })
  mend(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<OperationView> {
    return this.plans.repairRules(actor, reference);
  }
}
