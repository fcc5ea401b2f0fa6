import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { UsageController } from './usage.controller.js';
import { UsageService } from './usage.service.js';
import { UsageCollector } from './usage-collector.js';
import { UsageMeter } from './usage-meter.js';

@Module({
  imports: [AgentsModule, LinksModule],
  controllers: [UsageController],
  providers: [UsageCollector, UsageMeter, UsageService],
  exports: [UsageMeter, UsageService],
})
export class UsageModule {}
