import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { NodesModule } from '../../cluster/nodes/nodes.module.js';
import { NodesService } from '../../cluster/nodes/nodes.service.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { PoolFiles } from '../pool/pool-files.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { SpecPush } from '../specs/spec-push.js';
import { DrvmConditions } from './drvm-conditions.js';
import { loseSlices } from './lost-slices.js';
import { MemoryRequests } from './memory-requests.js';

/** Keeps the recorded state of DRVMs up to date, also when the layers below change it. */
@Module({
  imports: [LinksModule, NodesModule, OperationsModule],
  providers: [DrvmConditions, MemoryRequests, PoolFiles, SpecPush],
  exports: [LinksModule, DrvmConditions, MemoryRequests, PoolFiles, SpecPush],
})
export class DrvmStateModule {
  constructor(conditions: DrvmConditions, operations: OperationHandlers, nodes: NodesService) {
    operations.registerDrvms({
      restoreWantedState: async (tx, id, before) => {
        await drvmRepository.setWantedState(tx, id, before);
        await drvmRepository.release(tx, id);
      },
      refreshState: (tx, id) => conditions.refreshOne(tx, id),
    });
    nodes.onLostNodeRemoved(loseSlices);
  }
}
