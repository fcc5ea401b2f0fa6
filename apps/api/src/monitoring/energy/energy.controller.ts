import { EnergyRecommendationsView, EnergyReportView } from '@drvs/contracts';
import { Controller, Get } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { EnergyService } from './energy.service.js';

@ApiTags('energy')
@Controller('api/v1/energy')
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
