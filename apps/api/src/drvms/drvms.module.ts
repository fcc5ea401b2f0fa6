import { Module } from '@nestjs/common';
import { LinksModule } from '../agents/links.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { CandidatesController } from './candidates.controller.js';
import { CandidatesService } from './candidates.service.js';
import { DrvmContainersController } from './drvm-containers.controller.js';
import { DrvmKeys } from './drvm-keys.service.js';
import { DrvmLimits } from './drvm-limits.service.js';
import { DrvmNetworkController } from './drvm-network.controller.js';
import { DrvmNetwork } from './drvm-network.service.js';
import { DrvmRulesController } from './drvm-rules.controller.js';
import { DrvmRules } from './drvm-rules.service.js';
import { DrvmsController } from './drvms.controller.js';
import { DrvmsService } from './drvms.service.js';
import { QueueService } from './queue.service.js';

@Module({
  imports: [LinksModule, OperationsModule],
  controllers: [
    DrvmsController,
    DrvmRulesController,
    DrvmNetworkController,
    DrvmContainersController,
    CandidatesController,
  ],
  providers: [DrvmsService, DrvmRules, DrvmNetwork, DrvmLimits, DrvmKeys, CandidatesService, QueueService],
  exports: [DrvmsService, DrvmRules, CandidatesService, QueueService],
})
export class DrvmsModule {}
