import { Module } from '@nestjs/common';
import { LinksModule } from '../agents/links.module.js';
import { BackupCatalog } from './backup-catalog.js';
import { BackupExecutor } from './backup-executor.js';

/** What operations need of backups. */
@Module({
  imports: [LinksModule],
  providers: [BackupCatalog, BackupExecutor],
  exports: [BackupCatalog, BackupExecutor],
})
export class BackupCoreModule {}
