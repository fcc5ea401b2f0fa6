import { EnergyRecommendationsView, EnergyReportView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { EnergyService } from './energy.service.js';

const EnergyReport = objectType('EnergyReport', EnergyReportView, {
  now: 'EnergyNow',
  today: 'EnergySpan',
  nodes: 'NodeEnergy',
  drvms: 'DrvmEnergy',
  tenants: 'TenantEnergy',
  forecast: 'ExpectedDemand',
});

const EnergyRecommendations = objectType('EnergyRecommendations', EnergyRecommendationsView, {
  recommendations: 'EnergyRecommendation',
  why: 'PlanStepWhy',
  rejected: 'EnergyRejection',
});

@Resolver()
export class EnergyResolver {
  constructor(private readonly energyService: EnergyService) {}

  @Query(() => EnergyReport)
  energy(@Reader() actor: Actor): Promise<EnergyReportView> {
    return this.energyService.report(actor);
  }

  @Query(() => EnergyRecommendations, { description: 'Samples the running cluster for one second first' })
  energyRecommendations(@Reader() actor: Actor): Promise<EnergyRecommendationsView> {
    return this.energyService.recommendations(actor);
  }
}
