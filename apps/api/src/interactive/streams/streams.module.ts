import { Module } from '@nestjs/common';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { DrvmLinks } from './drvm-link.js';

@Module({ imports: [DrvmsModule, ProcessesModule], providers: [DrvmLinks], exports: [DrvmLinks] })
export class StreamsModule {}
