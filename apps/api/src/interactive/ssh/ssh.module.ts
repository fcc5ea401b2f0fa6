import { Module } from '@nestjs/common';
import { StreamsModule } from '../streams/streams.module.js';
import { SshController } from './ssh.controller.js';
import { SshKeysService } from './ssh-keys.service.js';
import { SshLogins } from './ssh-logins.js';
import { SshServer } from './ssh-server.js';

@Module({
  imports: [StreamsModule],
  controllers: [SshController],
  providers: [SshKeysService, SshLogins, SshServer],
  exports: [SshKeysService, SshServer],
})
export class SshModule {}
