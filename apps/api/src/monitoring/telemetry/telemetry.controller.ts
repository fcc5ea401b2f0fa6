import { TelemetryView } from '@drvs/contracts';
import { Controller, Get, Query } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { TelemetryQuery, TelemetryService } from './telemetry.service.js';

@ApiTags('telemetry')
@Controller('api/v1/telemetry')
export class TelemetryController {
  constructor(private readonly telemetry: TelemetryService) {}

  @Get()
  @Endpoint({
    summary: 'What was measured over time, of nodes or of a DRVM on its nodes',
    description:
      'Without `step` about 240 points. The step becomes longer where what is asked for is kept in longer steps only.',
    query: TelemetryQuery,
    response: TelemetryView,
    problems: ['NotFound'],
  })
  history(
    @CurrentActor() actor: Actor,
    @Query(new ZodPipe(TelemetryQuery)) query: TelemetryQuery,
  ): Promise<TelemetryView> {
    return this.telemetry.history(actor, query);
  }
}
