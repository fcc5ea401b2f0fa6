import { Module } from '@nestjs/common';
import { NodesModule } from '../../cluster/nodes/nodes.module.js';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { DrvmStateModule } from '../../drvms/conditions/drvm-state.module.js';
import { PlansModule } from '../plans/plans.module.js';
import { CordonCommands } from './cordon-commands.js';
import { FailureSettings } from './failure-settings.js';
import { FailureWatch } from './failure-watch.js';
import { FailuresController } from './failures.controller.js';
import { FailuresService } from './failures.service.js';
import { NodeHealth } from './node-health.js';
import { SilentPrimaries } from './silent-primaries.js';
import { Witnesses } from './witnesses.js';

/** Nodes that fall silent or fail their health check: suspicion, proof, and what is done then. */
@Module({
  imports: [DrvmStateModule, NodesModule, PlansModule, PowerCoreModule],
  controllers: [FailuresController],
  providers: [
    CordonCommands,
    FailureSettings,
    FailureWatch,
    FailuresService,
    NodeHealth,
    SilentPrimaries,
    Witnesses,
  ],
  exports: [FailureSettings, FailuresService, NodeHealth],
})
export class FailureModule {}
