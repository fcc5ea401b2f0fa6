import { Module } from '@nestjs/common';
import { AgentsModule } from '../agents/agents.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { AttachmentController } from './attachment.controller.js';
import { AttachmentService } from './attachment.service.js';
import { HomeService } from './home.service.js';
import { ProcessesController } from './processes.controller.js';
import { ProcessesService } from './processes.service.js';

@Module({
  imports: [AgentsModule, OperationsModule],
  controllers: [ProcessesController, AttachmentController],
  providers: [AttachmentService, HomeService, ProcessesService],
  exports: [HomeService, ProcessesService],
})
export class ProcessesModule {}
