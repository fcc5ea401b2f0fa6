import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { RefreshController } from './refresh.controller.js';
import { RefreshService } from './refresh.service.js';
import { RefreshExecutor } from './refresh-executor.js';

@Module({
  imports: [LinksModule, OperationsModule],
  controllers: [RefreshController],
  providers: [RefreshService, RefreshExecutor],
  exports: [RefreshService],
})
export class RefreshModule {}
