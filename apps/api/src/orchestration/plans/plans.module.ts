import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { SliceChangesModule } from '../../drvms/slice-changes/slice-changes.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { DrainPreviewService } from './drain-preview.service.js';
import { DrainsController } from './drains.controller.js';
import { DrainsService } from './drains.service.js';
import { LiveStates } from './live-state.service.js';
import { MendingController } from './mending.controller.js';
import { PlanAdmission } from './plan-admission.js';
import { PlanExecutor } from './plan-executor.js';
import { PlanParking } from './plan-parking.js';
import { PlanRecords } from './plan-records.js';
import { PlanSlices } from './plan-slices.js';
import { PlannerLoop } from './planner-loop.js';
import { PlannerSettingsController } from './planner-settings.controller.js';
import { PlannerSettings } from './planner-settings.service.js';
import { PlansController } from './plans.controller.js';
import { PlansService } from './plans.service.js';
import { TaskMoves } from './task-moves.js';
import { UnparkLoop } from './unpark-loop.js';
import { WhatIfController } from './what-if.controller.js';
import { WhatIfService } from './what-if.service.js';

/** Plans of the running cluster: made by the planners of libs/policy, carried out as operations. */
@Module({
  imports: [AgentsModule, DrvmsModule, LinksModule, OperationsModule, PowerCoreModule, SliceChangesModule],
  controllers: [
    PlansController,
    DrainsController,
    MendingController,
    PlannerSettingsController,
    WhatIfController,
  ],
  providers: [
    DrainPreviewService,
    DrainsService,
    LiveStates,
    PlannerSettings,
    PlannerLoop,
    PlansService,
    PlanAdmission,
    PlanRecords,
    PlanExecutor,
    PlanParking,
    PlanSlices,
    TaskMoves,
    UnparkLoop,
    WhatIfService,
  ],
  exports: [
    DrainPreviewService,
    DrainsService,
    LiveStates,
    PlanAdmission,
    PlanRecords,
    PlansService,
    PlannerSettings,
    WhatIfService,
  ],
})
export class PlansModule {}
