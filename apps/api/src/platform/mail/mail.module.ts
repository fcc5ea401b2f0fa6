import { Global, Module } from '@nestjs/common';
import { MailController } from './mail.controller.js';
import { MailService } from './mail.service.js';
import { MailDispatcher } from './mail-dispatcher.js';

@Global()
@Module({ controllers: [MailController], providers: [MailDispatcher, MailService], exports: [MailService] })
export class MailModule {}
