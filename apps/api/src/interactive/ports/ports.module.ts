import { Module } from '@nestjs/common';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { ConsolesModule } from '../../drvms/consoles/consoles.module.js';
import { StreamsModule } from '../streams/streams.module.js';
import { PortSockets } from './port-sockets.js';
import { ScreenSockets } from './screen-sockets.js';

@Module({ imports: [AgentsModule, ConsolesModule, StreamsModule], providers: [PortSockets, ScreenSockets] })
export class PortsModule {}
