import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { PoolFiles } from '../state/pool-files.js';
import { RunRecorder } from './run-recorder.js';
import { RunsController } from './runs.controller.js';
import { RunsService } from './runs.service.js';
import { StoredOutput } from './stored-output.js';

@Module({
  imports: [LinksModule],
  controllers: [RunsController],
  providers: [PoolFiles, RunRecorder, RunsService, StoredOutput],
  exports: [RunRecorder, RunsService],
})
export class RunsModule {}
