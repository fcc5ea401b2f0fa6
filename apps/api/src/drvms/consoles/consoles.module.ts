import { Module } from '@nestjs/common';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { ConsoleSockets } from './console-sockets.js';
import { ConsolesController } from './consoles.controller.js';
import { ConsolesService } from './consoles.service.js';
import { SocketAdmission } from './socket-admission.js';

@Module({
  imports: [AgentsModule, ProcessesModule],
  controllers: [ConsolesController],
  providers: [ConsolesService, ConsoleSockets, SocketAdmission],
  exports: [ConsolesService, SocketAdmission],
})
export class ConsolesModule {}
