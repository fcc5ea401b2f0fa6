import { Module } from '@nestjs/common';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { PlansModule } from '../plans/plans.module.js';
import { MaintenanceController } from './maintenance.controller.js';
import { MaintenanceExecutor } from './maintenance-executor.js';
import { NodeMaintenance } from './node-maintenance.service.js';

/** Rolling maintenance of nodes. */
@Module({
  imports: [OperationsModule, PlansModule, PowerCoreModule],
  controllers: [MaintenanceController],
  providers: [MaintenanceExecutor, NodeMaintenance],
  exports: [NodeMaintenance],
})
export class MaintenanceModule {}
