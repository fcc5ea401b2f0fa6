import { Global, Module } from '@nestjs/common';
import { SettingsController } from './settings.controller.js';
import { SettingsService } from './settings.service.js';
import { SiteController } from './site.controller.js';
import { SiteService } from './site.service.js';

@Global()
@Module({
  controllers: [SettingsController, SiteController],
  providers: [SettingsService, SiteService],
  exports: [SettingsService, SiteService],
})
export class SettingsModule {}
