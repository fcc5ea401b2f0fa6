import { Module } from '@nestjs/common';
import { LinksModule } from '../cluster/agents/links.module.js';
import { PowerCoreModule } from '../cluster/power/power-core.module.js';
import { AgentsModule } from '../drvms/agent-channel/agents.module.js';
import { DrvmsModule } from '../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../drvms/processes/processes.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { PlansModule } from '../orchestration/plans/plans.module.js';
import { AlertWatch } from './alerts/alert-watch.js';
import { AlertsController } from './alerts/alerts.controller.js';
import { AlertsService } from './alerts/alerts.service.js';
import { DiagnosisController } from './diagnosis/diagnosis.controller.js';
import { DiagnosisService } from './diagnosis/diagnosis.service.js';
import { MoveCheck } from './diagnosis/move-check.js';
import { EnergyController } from './energy/energy.controller.js';
import { EnergyService } from './energy/energy.service.js';
import { EnergySampler } from './energy/energy-sampler.js';
import { EventStreamController } from './event-stream/event-stream.controller.js';
import { EventStream } from './event-stream/event-stream.service.js';
import { HealthController } from './health/health.controller.js';
import { PoolsController } from './pools/pools.controller.js';
import { PoolsService } from './pools/pools.service.js';
import { UsageController } from './usage/usage.controller.js';
import { UsageService } from './usage/usage.service.js';
import { UsageCollector } from './usage/usage-collector.js';
import { UsageMeter } from './usage/usage-meter.js';

const SERVICES = [
  AlertsService,
  DiagnosisService,
  EnergyService,
  EventStream,
  PoolsService,
  UsageMeter,
  UsageService,
];

/** Reports on the cluster. Telemetry, metrics and webhooks have their own modules. */
@Module({
  imports: [
    AgentsModule,
    DrvmsModule,
    LinksModule,
    OperationsModule,
    PlansModule,
    PowerCoreModule,
    ProcessesModule,
  ],
  controllers: [
    AlertsController,
    DiagnosisController,
    EnergyController,
    EventStreamController,
    HealthController,
    PoolsController,
    UsageController,
  ],
  providers: [...SERVICES, AlertWatch, EnergySampler, MoveCheck, UsageCollector],
  exports: SERVICES,
})
export class MonitoringModule {}
