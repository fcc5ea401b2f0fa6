import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { EnergyService } from './energy.service.js';
import { EnergyRecommendations, EnergyReport } from './energy.types.js';

@Resolver()
export class EnergyResolver {
  constructor(private readonly energyService: EnergyService) {}

  @Query(() => EnergyReport)
  energy(@Reader() actor: Actor): Promise<EnergyReport> {
    return this.energyService.report(actor);
  }

  @Query(() => EnergyRecommendations, { description: 'It looks at the running cluster first, for a second' })
  energyRecommendations(@Reader() actor: Actor): Promise<EnergyRecommendations> {
    return this.energyService.recommendations(actor);
  }
}
