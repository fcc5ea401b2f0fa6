import { Module } from '@nestjs/common';
import { ProcessesModule } from '../processes/processes.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { GuestsController } from './guests.controller.js';
import { GuestsService } from './guests.service.js';

@Module({
  imports: [DrvmStateModule, ProcessesModule],
  controllers: [GuestsController],
  providers: [GuestsService],
  exports: [GuestsService],
})
export class GuestsModule {}
