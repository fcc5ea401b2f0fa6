import { Module } from '@nestjs/common';
import { ProcessesModule } from '../processes/processes.module.js';
import { JobQueueController } from './job-queue.controller.js';
import { JobQueueService } from './job-queue.service.js';

@Module({
  imports: [ProcessesModule],
  controllers: [JobQueueController],
  providers: [JobQueueService],
  exports: [JobQueueService],
})
export class JobQueueModule {}
