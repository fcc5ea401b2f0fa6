import { Module } from '@nestjs/common';
import { PowerCoreModule } from '../../cluster/power/power-core.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { PowerController } from './power.controller.js';
import { PowerAdmin } from './power-admin.service.js';
import { PowerExecutor } from './power-executor.js';

/** Who may see, set and switch the power of nodes. */
@Module({
  imports: [OperationsModule, PowerCoreModule],
  controllers: [PowerController],
  providers: [PowerAdmin, PowerExecutor],
  exports: [PowerAdmin],
})
export class PowerModule {}
