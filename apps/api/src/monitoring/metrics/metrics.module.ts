import { Module } from '@nestjs/common';
import { MetricsController } from './metrics.controller.js';
import { MetricsService } from './metrics.service.js';
import { NamedMetricsController } from './named-metrics.controller.js';

@Module({
  controllers: [MetricsController, NamedMetricsController],
  providers: [MetricsService],
  exports: [MetricsService],
})
export class MetricsModule {}
