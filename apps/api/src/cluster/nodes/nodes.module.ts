import { Module } from '@nestjs/common';
import { InventoryController } from './inventory.controller.js';
import { InventoryService } from './inventory.service.js';
import { NeighboursService } from './neighbours.service.js';
import { NodesController } from './nodes.controller.js';
import { NodesService } from './nodes.service.js';

@Module({
  controllers: [NodesController, InventoryController],
  providers: [NodesService, NeighboursService, InventoryService],
  exports: [NodesService, NeighboursService, InventoryService],
})
export class NodesModule {}
