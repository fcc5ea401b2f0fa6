import { Module } from '@nestjs/common';
import { DemandForecast } from './demand-forecast.js';
import { HeartbeatEnergy } from './heartbeat-energy.js';
import { LocalNodes } from './local-nodes.js';
import { NodeDraws } from './node-draws.js';
import { PowerService } from './power.service.js';
import { PowerWatch } from './power-watch.js';

/** Switches nodes and reads their power. The operations and routes for that are in orchestration/power. */
@Module({
  providers: [DemandForecast, HeartbeatEnergy, LocalNodes, NodeDraws, PowerService, PowerWatch],
  exports: [DemandForecast, HeartbeatEnergy, LocalNodes, NodeDraws, PowerService],
})
export class PowerCoreModule {}
