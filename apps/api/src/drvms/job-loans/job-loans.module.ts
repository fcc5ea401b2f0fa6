import { Module } from '@nestjs/common';
import { AgentsModule } from '../agent-channel/agents.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { DrvmStateModule } from '../state/drvm-state.module.js';
import { LoanLedger } from '../state/loan-ledger.js';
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
