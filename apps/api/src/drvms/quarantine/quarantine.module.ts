import { Module } from '@nestjs/common';
import { OperationsModule } from '../../operations/operations.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { AdoptionService } from './adoption.service.js';
import { CopyReview } from './copy-review.js';
import { CopyVerdicts } from './copy-verdicts.js';
import { QuarantineController } from './quarantine.controller.js';
import { QuarantineService } from './quarantine.service.js';
import { RecoveryController } from './recovery.controller.js';
import { RecoveryService } from './recovery.service.js';
import { SpecHistory } from './spec-history.js';

/** What nodes hold and the database cannot account for. */
@Module({
  imports: [DrvmStateModule, OperationsModule],
  controllers: [QuarantineController, RecoveryController],
  providers: [AdoptionService, CopyReview, CopyVerdicts, QuarantineService, RecoveryService, SpecHistory],
  exports: [AdoptionService, CopyReview, CopyVerdicts, QuarantineService, RecoveryService],
})
export class QuarantineModule {}
