import { EnergyRecommendationsView, EnergyReportView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { EnergyService } from './energy.service.js';

@RestController('api/v1/energy', 'energy')
export class EnergyController {
  constructor(private readonly energy: EnergyService) {}

  @Get()
  @Endpoint({
    summary:
      'Show the current power draw, energy use today and this month by consumer, and savings against all nodes on',
    response: EnergyReportView,
  })
  report(@CurrentActor() actor: Actor): Promise<EnergyReportView> {
    return this.energy.report(actor);
  }

  @Get('recommendations')
  @Endpoint({
    summary:
      'List the nodes that could be emptied and powered off now, with reasons; samples the running cluster first',
    response: EnergyRecommendationsView,
  })
  recommendations(@CurrentActor() actor: Actor): Promise<EnergyRecommendationsView> {
    return this.energy.recommendations(actor);
  }
}
