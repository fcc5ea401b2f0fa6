import { Module } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { DrvmAccess } from '../drain/drvm-access.js';
import { Mover } from '../drain/mover.js';
import { QueueLeases } from '../drain/queue-leases.js';
import { SliceEmptier } from '../drain/slice-emptier.js';
import { RunsModule } from '../runs/runs.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { ChangeRecords } from './change-records.js';
import { ContainerWork } from './container-work.js';
import { SliceChanges } from './slice-changes.js';

/** Changes of single slices, for the operations that are made of them. */
@Module({
  imports: [RunsModule, DrvmStateModule],
  providers: [
    ChangeRecords,
    ContainerWork,
    QueueLeases,
    SliceChanges,
    SliceEmptier,
    { provide: DrvmAccess, useExisting: ContainerWork },
    {
      provide: Mover,
      inject: [ContainerWork, AgentLinks],
      useFactory: (work: ContainerWork, links: AgentLinks) => new Mover(work, links),
    },
  ],
  exports: [ContainerWork, Mover, QueueLeases, SliceChanges, SliceEmptier],
})
export class SliceChangesModule {}
