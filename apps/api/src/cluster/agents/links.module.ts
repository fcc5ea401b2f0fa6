import { Module } from '@nestjs/common';
import { AgentLinks } from './agent-links.js';
import { Heartbeats } from './heartbeats.js';

/** The connected agents and their heartbeats. */
@Module({
  providers: [AgentLinks, Heartbeats],
  exports: [AgentLinks, Heartbeats],
})
export class LinksModule {}
