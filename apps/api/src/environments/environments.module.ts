import { Module } from '@nestjs/common';
import { DrvmStateModule } from '../drvms/conditions/drvm-state.module.js';
import { OperationsModule } from '../operations/operations.module.js';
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
