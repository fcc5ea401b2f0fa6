import { Module } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { DrvmAccess } from '../drain/drvm-access.js';
import { Mover } from '../drain/mover.js';
import { RoomClaims } from '../drain/room-claims.js';
import { SliceEmptier } from '../drain/slice-emptier.js';
import { RunsModule } from '../runs/runs.module.js';
import { ChangeRecords } from './change-records.js';
import { ContainerWork } from './container-work.js';
import { SliceChanges } from './slice-changes.js';

/** Changes of single slices, for the operations that are made of them. */
@Module({
  imports: [RunsModule, DrvmStateModule],
  providers: [
    ChangeRecords,
    ContainerWork,
    RoomClaims,
    SliceChanges,
    SliceEmptier,
    { provide: DrvmAccess, useExisting: ContainerWork },
    {
      provide: Mover,
      inject: [ContainerWork, AgentLinks],
      useFactory: (work: ContainerWork, links: AgentLinks) => new Mover(work, links),
    },
  ],
  exports: [ChangeRecords, ContainerWork, Mover, RoomClaims, SliceChanges, SliceEmptier],
})
export class SliceChangesModule {}
