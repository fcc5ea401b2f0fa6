import { Module } from '@nestjs/common';
import { OperationsModule } from '../../operations/operations.module.js';
import { SliceChangesModule } from '../containers/slice-changes.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { Lending } from './lending.js';
import { LoansController } from './loans.controller.js';
import { LoansService } from './loans.service.js';
import { MemoryShifts } from './memory-shifts.js';
import { ResizeController } from './resize.controller.js';
import { ResizeService } from './resize.service.js';
import { ResizeExecutor } from './resize-executor.js';

@Module({
  imports: [DrvmStateModule, OperationsModule, SliceChangesModule],
  controllers: [LoansController, ResizeController],
  providers: [Lending, LoansService, MemoryShifts, ResizeExecutor, ResizeService],
  exports: [LoansService, ResizeService],
})
export class ReconfigureModule {}
