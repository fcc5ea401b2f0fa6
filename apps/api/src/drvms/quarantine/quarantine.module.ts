import { Module } from '@nestjs/common';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { AdoptionService } from './adoption.service.js';
import { CopyReview } from './copy-review.js';
import { CopyVerdicts } from './copy-verdicts.js';
import { QuarantineController } from './quarantine.controller.js';
import { QuarantineService } from './quarantine.service.js';
import { SpecHistory } from './spec-history.js';

/** What nodes hold and the database cannot account for. */
@Module({
  imports: [DrvmStateModule],
  controllers: [QuarantineController],
  providers: [AdoptionService, CopyReview, CopyVerdicts, QuarantineService, SpecHistory],
  exports: [AdoptionService, CopyReview, CopyVerdicts, QuarantineService],
})
export class QuarantineModule {}
