import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { UsageController } from './usage.controller.js';
import { UsageService } from './usage.service.js';
import { UsageMeter } from './usage-meter.js';

@Module({
  imports: [LinksModule],
  controllers: [UsageController],
  providers: [UsageMeter, UsageService],
  exports: [UsageMeter, UsageService],
})
export class UsageModule {}
