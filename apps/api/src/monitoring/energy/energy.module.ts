import { Module } from '@nestjs/common';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { PlansModule } from '../../orchestration/plans/plans.module.js';
import { EnergyController } from './energy.controller.js';
import { EnergyService } from './energy.service.js';
import { EnergySampler } from './energy-sampler.js';

@Module({
  imports: [PlansModule, PowerCoreModule],
  controllers: [EnergyController],
  providers: [EnergySampler, EnergyService],
  exports: [EnergyService],
})
export class EnergyModule {}
