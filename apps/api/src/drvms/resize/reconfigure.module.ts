import { Module } from '@nestjs/common';
import { OperationsModule } from '../../operations/operations.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { SliceChangesModule } from '../slice-changes/slice-changes.module.js';
import { Lending } from './lending.js';
import { LoansController } from './loans.controller.js';
import { LoansService } from './loans.service.js';
import { MemoryReturns } from './memory-returns.js';
import { MemoryShifts } from './memory-shifts.js';
import { ResizeController } from './resize.controller.js';
import { ResizeService } from './resize.service.js';
import { ResizeExecutor } from './resize-executor.js';
import { ShiftOperations } from './shift-operations.js';

@Module({
  imports: [DrvmStateModule, OperationsModule, SliceChangesModule],
  controllers: [LoansController, ResizeController],
  providers: [
    Lending,
    LoansService,
    MemoryReturns,
    MemoryShifts,
    ResizeExecutor,
    ResizeService,
    ShiftOperations,
  ],
  exports: [LoansService, ResizeService],
})
export class ReconfigureModule {}
