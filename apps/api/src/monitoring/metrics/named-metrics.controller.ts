import { Get, Header } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { MetricsService } from './metrics.service.js';

@RestController('api/v1/metrics', 'telemetry')
export class NamedMetricsController {
  constructor(private readonly metrics: MetricsService) {}

  @Get()
  @Header('content-type', 'text/plain; version=0.0.4; charset=utf-8')
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Show each node and DRVM in Prometheus format; a department sees its DRVMs only',
    media: { type: 'text/plain' },
  })
  scrape(@CurrentActor() actor: Actor): Promise<string> {
    return this.metrics.scrapeNamed(actor);
  }
}
