import { Module } from '@nestjs/common';
import { OperationsModule } from '../../operations/operations.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { EnvironmentExecutor } from './environment-executor.js';
import { EnvironmentsController } from './environments.controller.js';
import { EnvironmentsService } from './environments.service.js';

@Module({
  imports: [DrvmStateModule, OperationsModule],
  controllers: [EnvironmentsController],
  providers: [EnvironmentExecutor, EnvironmentsService],
  exports: [EnvironmentExecutor, EnvironmentsService],
})
export class EnvironmentsModule {}
