import { TelemetryView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { TelemetryQuery, TelemetryService } from './telemetry.service.js';

@RestController('api/v1/telemetry', 'telemetry')
export class TelemetryController {
  constructor(private readonly telemetry: TelemetryService) {}

  @Get()
  @Endpoint({
    summary: 'Show the telemetry history of nodes, or of a DRVM on its nodes',
    description:
      'Without `step`, about 240 points. The step is lengthened where the range is kept only at a coarser resolution.',
    response: TelemetryView,
    problems: ['NotFound'],
  })
  history(
    @CurrentActor() actor: Actor,
    @ParsedQuery(TelemetryQuery) query: TelemetryQuery,
  ): Promise<TelemetryView> {
    return this.telemetry.history(actor, query);
  }
}
