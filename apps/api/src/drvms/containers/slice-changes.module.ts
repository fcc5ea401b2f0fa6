import { Module } from '@nestjs/common';
import { RunsModule } from '../runs/runs.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { ChangeRecords } from './change-records.js';
import { ContainerWork } from './container-work.js';
import { SliceChanges } from './slice-changes.js';

/** Changes of single slices, for the operations that are made of them. */
@Module({
  imports: [RunsModule, DrvmStateModule],
  providers: [ChangeRecords, ContainerWork, SliceChanges],
  exports: [ContainerWork, SliceChanges],
})
export class SliceChangesModule {}
