import { TelemetryView } from '@drvs/contracts';
import { Args, ArgsType, Field, Int, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { TelemetryQuery, TelemetryService } from './telemetry.service.js';

const TelemetryHistory = objectType('TelemetryHistory', TelemetryView, {
  series: 'TelemetrySeries',
  points: 'TelemetryPoint',
});

@ArgsType()
class TelemetryArgs {
  @Field(() => String, { nullable: true }) node?: string;
  @Field(() => String, { nullable: true }) drvm?: string;
  @Field(() => String, { nullable: true, description: 'One or several, comma-separated' })
  metric?: string;
  @Field(() => String, { nullable: true }) from?: string;
  @Field(() => String, { nullable: true }) to?: string;
  @Field(() => Int, { nullable: true, description: 'Seconds' }) step?: number;
}

@Resolver()
export class TelemetryResolver {
  constructor(private readonly telemetry: TelemetryService) {}

  @Query(() => TelemetryHistory, { description: 'The telemetry history of nodes, or of a DRVM on its nodes' })
  telemetryHistory(@Reader() actor: Actor, @Args() args: TelemetryArgs): Promise<TelemetryView> {
    return this.telemetry.history(actor, TelemetryQuery.parse(withoutNulls(args)));
  }
}
