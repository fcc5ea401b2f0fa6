import { Module } from '@nestjs/common';
import { SelfServiceController } from './self-service.controller.js';
import { SelfServiceService } from './self-service.service.js';
import { SharingController } from './sharing.controller.js';
import { SharingService } from './sharing.service.js';

@Module({
  controllers: [SharingController, SelfServiceController],
  providers: [SharingService, SelfServiceService],
  exports: [SharingService, SelfServiceService],
})
export class SharingModule {}
