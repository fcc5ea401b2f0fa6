import { Module } from '@nestjs/common';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { DrvmUses } from './drvm-use.js';

@Module({ imports: [AgentsModule, DrvmsModule, ProcessesModule], providers: [DrvmUses], exports: [DrvmUses] })
export class StreamsModule {}
