import { Module } from '@nestjs/common';
import { DrvmsModule } from '../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../drvms/processes/processes.module.js';
import { ApplicationGateway } from './applications/application-gateway.js';
import { ApplicationsController } from './applications/applications.controller.js';
import { ApplicationsService } from './applications/applications.service.js';
import { SshController } from './ssh/ssh.controller.js';
import { SshKeysService } from './ssh/ssh-keys.service.js';
import { SshLogins } from './ssh/ssh-logins.js';
import { SshServer } from './ssh/ssh-server.js';
import { DrvmLinks } from './streams/drvm-link.js';

@Module({
  imports: [DrvmsModule, ProcessesModule],
  controllers: [ApplicationsController, SshController],
  providers: [ApplicationGateway, ApplicationsService, DrvmLinks, SshKeysService, SshLogins, SshServer],
  exports: [ApplicationsService, SshKeysService, SshServer],
})
export class InteractiveModule {}
