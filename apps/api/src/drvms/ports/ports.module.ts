import { Module } from '@nestjs/common';
import { ConsolesModule } from '../consoles/consoles.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { PortSockets } from './port-sockets.js';

@Module({ imports: [ConsolesModule, ProcessesModule], providers: [PortSockets] })
export class PortsModule {}
