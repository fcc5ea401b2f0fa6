import { Module } from '@nestjs/common';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { ChangeRecords } from './change-records.js';
import { ContainerWork } from './container-work.js';
import { SliceChanges } from './slice-changes.js';

/** Changes of single slices, for the operations that are made of them. */
@Module({
  imports: [DrvmStateModule],
  providers: [ChangeRecords, ContainerWork, SliceChanges],
  exports: [ContainerWork, SliceChanges],
})
export class SliceChangesModule {}
