import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { DiagnosisController } from './diagnosis.controller.js';
import { DiagnosisService } from './diagnosis.service.js';
import { MoveCheck } from './move-check.js';

@Module({
  imports: [DrvmsModule, LinksModule, OperationsModule, ProcessesModule],
  controllers: [DiagnosisController],
  providers: [DiagnosisService, MoveCheck],
  exports: [DiagnosisService],
})
export class DiagnosisModule {}
