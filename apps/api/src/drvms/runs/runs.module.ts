import { Module } from '@nestjs/common';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { RunRecorder } from './run-recorder.js';
import { RunsController } from './runs.controller.js';
import { RunsService } from './runs.service.js';
import { StoredOutput } from './stored-output.js';

@Module({
  imports: [DrvmStateModule],
  controllers: [RunsController],
  providers: [RunRecorder, RunsService, StoredOutput],
  exports: [RunRecorder, RunsService],
})
export class RunsModule {}
