import { Module } from '@nestjs/common';
import { ConsolesModule } from '../../drvms/consoles/consoles.module.js';
import { StreamsModule } from '../streams/streams.module.js';

import { PortSockets } from './port-sockets.js';

@Module({ imports: [ConsolesModule, StreamsModule], providers: [PortSockets] })
export class PortsModule {}
