import { Module } from '@nestjs/common';
import { NodesModule } from '../../cluster/nodes/nodes.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { DevicesController } from './devices.controller.js';
import { DevicesService } from './devices.service.js';

@Module({
  imports: [DrvmStateModule, NodesModule],
  controllers: [DevicesController],
  providers: [DevicesService],
  exports: [DevicesService],
})
export class DevicesModule {}
