import { Module } from '@nestjs/common';
import { LinksModule } from '../cluster/agents/links.module.js';
import { AgentsModule } from '../drvms/agent-channel/agents.module.js';
import { ConsolesModule } from '../drvms/consoles/consoles.module.js';
import { DrvmsModule } from '../drvms/lifecycle/drvms.module.js';
import { ProcessesModule } from '../drvms/processes/processes.module.js';
import { ApplicationsController } from './applications/applications.controller.js';
import { ApplicationsService } from './applications/applications.service.js';
import { BuiltInGateway } from './gateways/built-in-gateway.js';
import { GatewayChannels } from './gateways/gateway-channels.js';
import { GatewayService } from './gateways/gateway-service.js';
import { PortSockets } from './ports/port-sockets.js';
import { ScreenSockets } from './ports/screen-sockets.js';
import { SshController } from './ssh/ssh.controller.js';
import { SshEndpoint } from './ssh/ssh-endpoint.js';
import { SshKeysService } from './ssh/ssh-keys.service.js';
import { SshLogins } from './ssh/ssh-logins.js';
import { DrvmUses } from './streams/drvm-use.js';

const SERVICES = [ApplicationsService, DrvmUses, SshEndpoint, SshKeysService, SshLogins];

/** SSH, web applications and forwarded ports. */
@Module({
  imports: [AgentsModule, ConsolesModule, DrvmsModule, LinksModule, ProcessesModule],
  controllers: [ApplicationsController, SshController],
  providers: [...SERVICES, BuiltInGateway, GatewayChannels, GatewayService, PortSockets, ScreenSockets],
  exports: SERVICES,
})
export class InteractiveModule {}
