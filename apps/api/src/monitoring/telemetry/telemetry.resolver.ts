import { Args, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { TelemetryQuery, TelemetryService } from './telemetry.service.js';
import { TelemetryArgs, TelemetryHistory } from './telemetry.types.js';

@Resolver()
export class TelemetryResolver {
  constructor(private readonly telemetry: TelemetryService) {}

  @Query(() => TelemetryHistory, { description: 'What was measured, of nodes or of a DRVM on its nodes' })
  telemetryHistory(@Reader() actor: Actor, @Args() args: TelemetryArgs): Promise<TelemetryHistory> {
    return this.telemetry.history(actor, TelemetryQuery.parse(withoutNulls(args)));
  }
}
