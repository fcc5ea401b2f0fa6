import { Module } from '@nestjs/common';
import { OperationsModule } from '../../operations/operations.module.js';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { DrvmsModule } from '../lifecycle/drvms.module.js';
import { RunsModule } from '../runs/runs.module.js';
import { AttachmentController } from './attachment.controller.js';
import { AttachmentService } from './attachment.service.js';
import { PrimaryService } from './primary.service.js';
import { ProcessesController } from './processes.controller.js';
import { ProcessesService } from './processes.service.js';

@Module({
  imports: [AgentsModule, DrvmsModule, OperationsModule, RunsModule],
  controllers: [ProcessesController, AttachmentController],
  providers: [AttachmentService, PrimaryService, ProcessesService],
  exports: [PrimaryService, ProcessesService],
})
export class ProcessesModule {}
