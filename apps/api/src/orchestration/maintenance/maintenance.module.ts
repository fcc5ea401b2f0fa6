import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { FailureModule } from '../failure/failure.module.js';
import { PlansModule } from '../plans/plans.module.js';
import { DrainStep } from './drain-step.js';
import { DrainWaits } from './drain-waits.js';
import { HealthGate } from './health-gate.js';
import { MaintenanceController } from './maintenance.controller.js';
import { MaintenanceExecutor } from './maintenance-executor.js';
import { NodeMaintenance } from './node-maintenance.service.js';
import { ReadyNodes } from './ready-nodes.js';
import { RebootStep } from './reboot-step.js';
import { SavedJobsCheck } from './saved-jobs-check.js';
import { StepSupport } from './step-support.js';
import { UpgradeController } from './upgrade.controller.js';
import { Upgrades } from './upgrade.service.js';
import { UpgradeSteps } from './upgrade-steps.js';

/** Rolling maintenance of nodes, and the rolling upgrade that is built on it. */
@Module({
  imports: [AgentsModule, FailureModule, LinksModule, OperationsModule, PlansModule, PowerCoreModule],
  controllers: [MaintenanceController, UpgradeController],
  providers: [
    DrainStep,
    DrainWaits,
    HealthGate,
    MaintenanceExecutor,
    NodeMaintenance,
    ReadyNodes,
    RebootStep,
    SavedJobsCheck,
    StepSupport,
    Upgrades,
    UpgradeSteps,
  ],
  exports: [NodeMaintenance, Upgrades],
})
export class MaintenanceModule {}
