import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { RunRecorder } from './run-recorder.js';
import { RunsController } from './runs.controller.js';
import { RunsService } from './runs.service.js';

@Module({
  imports: [LinksModule],
  controllers: [RunsController],
  providers: [RunRecorder, RunsService],
  exports: [RunRecorder, RunsService],
})
export class RunsModule {}
