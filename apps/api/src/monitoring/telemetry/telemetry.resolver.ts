import { TelemetryView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import { GraphQLString } from 'graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { TelemetryQuery, TelemetryService } from './telemetry.service.js';

const TelemetryHistory = objectType('TelemetryHistory', TelemetryView, {
  series: 'TelemetrySeries',
  points: 'TelemetryPoint',
});

@Resolver()
export class TelemetryResolver {
  constructor(private readonly telemetry: TelemetryService) {}

  @Query(() => TelemetryHistory, { description: 'The telemetry history of nodes, or of a DRVM on its nodes' })
  telemetryHistory(
    @Reader() actor: Actor,
    @ParsedArgs(TelemetryQuery, { from: GraphQLString, to: GraphQLString }) query: z.infer<
      typeof TelemetryQuery
    >,
  ): Promise<TelemetryView> {
    return this.telemetry.history(actor, query);
  }
}
