import { Module } from '@nestjs/common';
import { OperationAdmission } from './operation-admission.js';
import { OperationHandlers } from './operation-handlers.js';
import { OperationLogs } from './operation-logs.js';
import { OperationQueue } from './operation-queue.js';
import { OperationRunner } from './operation-runner.js';
import { OperationsController } from './operations.controller.js';
import { OperationsService } from './operations.service.js';

@Module({
  controllers: [OperationsController],
  providers: [
    OperationsService,
    OperationAdmission,
    OperationLogs,
    OperationQueue,
    OperationRunner,
    OperationHandlers,
  ],
  exports: [OperationHandlers, OperationsService, OperationLogs],
})
export class OperationsModule {}
