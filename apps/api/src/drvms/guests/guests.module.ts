import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { GuestDisks } from './guest-disks.js';
import { GuestExportsController } from './guest-exports.controller.js';
import { GuestsController } from './guests.controller.js';
import { GuestsService } from './guests.service.js';

@Module({
  imports: [DrvmStateModule, LinksModule, ProcessesModule],
  controllers: [GuestsController, GuestExportsController],
  providers: [GuestDisks, GuestsService],
  exports: [GuestDisks, GuestsService],
})
export class GuestsModule {}
