import { Module } from '@nestjs/common';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { JobQueueModule } from '../queue/job-queue.module.js';
import { ServicesController } from './services.controller.js';
import { ServicesService } from './services.service.js';

@Module({
  imports: [ProcessesModule, JobQueueModule],
  controllers: [ServicesController],
  providers: [ServicesService],
  exports: [ServicesService],
})
export class ServicesModule {}
