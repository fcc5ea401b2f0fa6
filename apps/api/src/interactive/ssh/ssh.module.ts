import { Module } from '@nestjs/common';
import { StreamsModule } from '../streams/streams.module.js';
import { SshController } from './ssh.controller.js';
import { SshEndpoint } from './ssh-endpoint.js';
import { SshKeysService } from './ssh-keys.service.js';
import { SshLogins } from './ssh-logins.js';

@Module({
  imports: [StreamsModule],
  controllers: [SshController],
  providers: [SshKeysService, SshLogins, SshEndpoint],
  exports: [SshKeysService, SshLogins, SshEndpoint],
})
export class SshModule {}
