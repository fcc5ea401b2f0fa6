import { Module } from '@nestjs/common';
import { NodesModule } from '../../cluster/nodes/nodes.module.js';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { DrvmStateModule } from '../../drvms/conditions/drvm-state.module.js';
import { PlansModule } from '../plans/plans.module.js';
import { FailureSettings } from './failure-settings.js';
import { FailureWatch } from './failure-watch.js';
import { FailuresController } from './failures.controller.js';
import { FailuresService } from './failures.service.js';
import { SilentPrimaries } from './silent-primaries.js';
import { Witnesses } from './witnesses.js';

/** Nodes that fall silent: suspicion, proof, and what is done then. */
@Module({
  imports: [DrvmStateModule, NodesModule, PlansModule, PowerCoreModule],
  controllers: [FailuresController],
  providers: [FailureSettings, FailureWatch, FailuresService, SilentPrimaries, Witnesses],
  exports: [FailureSettings, FailuresService],
})
export class FailureModule {}
