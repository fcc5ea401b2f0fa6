import { Module } from '@nestjs/common';
import { AgentsModule } from '../../drvms/agent-channel/agents.module.js';
import { LoanLedger } from '../../drvms/allocations/loan-ledger.js';
import { DrvmStateModule } from '../../drvms/conditions/drvm-state.module.js';
import { ProcessesModule } from '../../drvms/processes/processes.module.js';
import { JobLoansController } from './job-loans.controller.js';
import { JobLoansService } from './job-loans.service.js';
import { LoanBroker } from './loan-broker.js';

@Module({
  imports: [AgentsModule, DrvmStateModule, ProcessesModule],
  controllers: [JobLoansController],
  providers: [JobLoansService, LoanBroker, LoanLedger],
  exports: [JobLoansService],
})
export class JobLoansModule {}
