import { Module } from '@nestjs/common';
import { LeasesModule } from '../../drvms/leases/leases.module.js';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { BackupsModule } from '../api/backups.module.js';
import { DeletionMailer } from './deletion-mailer.js';
import { ExpiredDrvms } from './expired-drvms.js';
import { FinalBackupsController } from './final-backups.controller.js';
import { FinalBackupsService } from './final-backups.service.js';

@Module({
  imports: [BackupsModule, DrvmsModule, LeasesModule],
  controllers: [FinalBackupsController],
  providers: [DeletionMailer, ExpiredDrvms, FinalBackupsService],
  exports: [FinalBackupsService],
})
export class ExpiryModule {}
