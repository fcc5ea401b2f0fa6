import { Module } from '@nestjs/common';
import { AgentLinks } from './agent-links.js';
import { HealthRequests } from './health-requests.js';
import { Heartbeats } from './heartbeats.js';

/** The connected agents and their heartbeats. */
@Module({
  providers: [AgentLinks, HealthRequests, Heartbeats],
  exports: [AgentLinks, HealthRequests, Heartbeats],
})
export class LinksModule {}
