import { Module } from '@nestjs/common';
import { DrvmsModule } from '../drvms/drvms.module.js';
import { FilesModule } from '../files/files.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { BackupCoreModule } from './backup-core.module.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupScheduler } from './backup-scheduler.js';
import { BackupsController } from './backups.controller.js';
import { BackupsService } from './backups.service.js';
import { SnapshotsController } from './snapshots.controller.js';
import { SnapshotsService } from './snapshots.service.js';

@Module({
  imports: [BackupCoreModule, DrvmsModule, FilesModule, OperationsModule],
  controllers: [BackupsController, SnapshotsController],
  providers: [BackupsService, BackupRepositoryService, BackupScheduler, SnapshotsService],
  exports: [BackupsService, BackupRepositoryService, SnapshotsService],
})
export class BackupsModule {}
