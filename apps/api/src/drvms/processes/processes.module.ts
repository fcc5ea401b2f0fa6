import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { DrvmsModule } from '../lifecycle/drvms.module.js';
import { RunsModule } from '../runs/runs.module.js';
import { Activity } from './activity.js';
import { AttachmentController } from './attachment.controller.js';
import { AttachmentService } from './attachment.service.js';
import { BlockRoutes } from './block-routes.js';
import { FormerUsers } from './former-users.js';
import { PrimaryService } from './primary.service.js';
import { ProcessesController } from './processes.controller.js';
import { ProcessesService } from './processes.service.js';

@Module({
  imports: [AgentsModule, LinksModule, DrvmsModule, DrvmStateModule, OperationsModule, RunsModule],
  controllers: [ProcessesController, AttachmentController],
  providers: [Activity, AttachmentService, BlockRoutes, FormerUsers, PrimaryService, ProcessesService],
  exports: [DrvmStateModule, PrimaryService, ProcessesService],
})
export class ProcessesModule {}
