import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { FilesModule } from '../../drvms/files/files.module.js';
import { GuestsModule } from '../../drvms/guests/guests.module.js';
import { DrvmsModule } from '../../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { EnvironmentsModule } from '../../environments/environments.module.js';
import { OperationsModule } from '../../operations/operations.module.js';
import { BackupCatalog } from '../repository/backup-catalog.js';
import { BackupExecutor } from '../steps/backup-executor.js';
import { EnvironmentBackups } from '../steps/environment-backups.js';
import { ImageBackups } from '../steps/image-backups.js';
import { RunBackups } from '../steps/run-backups.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupScheduler } from './backup-scheduler.js';
import { BackupsController } from './backups.controller.js';
import { BackupsService } from './backups.service.js';
import { RestoreAsNew } from './restore-as-new.js';
import { SnapshotsController } from './snapshots.controller.js';
import { SnapshotsService } from './snapshots.service.js';

@Module({
  imports: [
    EnvironmentsModule,
    GuestsModule,
    DrvmsModule,
    FilesModule,
    LinksModule,
    OperationsModule,
    ProcessesModule,
  ],
  controllers: [BackupsController, SnapshotsController],
  providers: [
    BackupCatalog,
    BackupExecutor,
    BackupsService,
    BackupRepositoryService,
    BackupScheduler,
    EnvironmentBackups,
    ImageBackups,
    RestoreAsNew,
    RunBackups,
    SnapshotsService,
  ],
  exports: [BackupCatalog, BackupsService, BackupRepositoryService, SnapshotsService],
})
export class BackupsModule {}
