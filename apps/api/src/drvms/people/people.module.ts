import { Module } from '@nestjs/common';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { DrvmStateModule } from '../conditions/drvm-state.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { AccountsService } from './accounts.service.js';
import { DiskPolicyService } from './disk-policy.service.js';
import { JobPolicyService } from './job-policy.service.js';
import { PeopleController } from './people.controller.js';

@Module({
  imports: [AgentsModule, DrvmStateModule, ProcessesModule],
  controllers: [PeopleController],
  providers: [AccountsService, DiskPolicyService, JobPolicyService],
  exports: [AccountsService, DiskPolicyService, JobPolicyService],
})
export class PeopleModule {}
