import { Global, Module } from '@nestjs/common';
import { AuditController } from './audit.controller.js';
import { AuditService } from './audit.service.js';
import { AuditArchive } from './audit-archive.js';

@Global()
@Module({
  controllers: [AuditController],
  providers: [AuditService, AuditArchive],
  exports: [AuditService, AuditArchive],
})
export class AuditModule {}
