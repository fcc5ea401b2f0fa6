import { Module } from '@nestjs/common';
import { QuotaRequestsController } from './quota-requests.controller.js';
import { QuotaRequestsService } from './quota-requests.service.js';

@Module({
  controllers: [QuotaRequestsController],
  providers: [QuotaRequestsService],
  exports: [QuotaRequestsService],
})
export class QuotaRequestsModule {}
