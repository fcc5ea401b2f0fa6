import { Module } from '@nestjs/common';
import { LinksModule } from '../../cluster/agents/links.module.js';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { ApplicationsModule } from '../applications/applications.module.js';
import { SshModule } from '../ssh/ssh.module.js';
import { BuiltInGateway } from './built-in-gateway.js';
import { GatewayChannels } from './gateway-channels.js';
import { GatewayService } from './gateway-service.js';

@Module({
  imports: [AgentsModule, ApplicationsModule, LinksModule, SshModule],
  providers: [BuiltInGateway, GatewayChannels, GatewayService],
})
export class GatewaysModule {}
