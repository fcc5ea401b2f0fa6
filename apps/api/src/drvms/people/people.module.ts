import { Module } from '@nestjs/common';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { AccountsService } from './accounts.service.js';
import { DiskPolicyService } from './disk-policy.service.js';
import { JobPolicyService } from './job-policy.service.js';
import { PeopleController } from './people.controller.js';
import { ProjectsController } from './projects.controller.js';
import { ProjectsService } from './projects.service.js';

@Module({
  imports: [AgentsModule, DrvmStateModule, ProcessesModule],
  controllers: [PeopleController, ProjectsController],
  providers: [AccountsService, DiskPolicyService, JobPolicyService, ProjectsService],
  exports: [AccountsService, DiskPolicyService, JobPolicyService, ProjectsService],
})
export class PeopleModule {}
