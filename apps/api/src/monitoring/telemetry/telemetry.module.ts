import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { MetricsModule } from '../metrics/metrics.module.js';
import { TelemetryController } from './telemetry.controller.js';
import { TelemetryService } from './telemetry.service.js';
import { TelemetryIngest } from './telemetry-ingest.js';
import { TelemetryRollup } from './telemetry-rollup.js';

@Module({
  imports: [LinksModule, MetricsModule],
  controllers: [TelemetryController],
  // The roll-up first: it makes the cuts that the first sample is written to.
  providers: [TelemetryRollup, TelemetryIngest, TelemetryService],
  exports: [TelemetryIngest, TelemetryRollup, TelemetryService],
})
export class TelemetryModule {}
