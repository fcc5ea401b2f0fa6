import { Module } from '@nestjs/common';
import { TotpController } from './totp.controller.js';
import { TotpService } from './totp.service.js';

@Module({ controllers: [TotpController], providers: [TotpService], exports: [TotpService] })
export class TotpModule {}
