import { JobLoanUsage } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { JobLoansService } from './job-loans.service.js';

const JobLoanUsageObject = objectType('JobLoanUsage', JobLoanUsage);

@Resolver()
export class JobLoansResolver {
  constructor(private readonly loans: JobLoansService) {}

  @Query(() => [JobLoanUsageObject], {
    description: 'What a linux DRVM lent to preemptible jobs and borrowed for its own, by month',
  })
  jobLoans(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<JobLoanUsage[]> {
    return this.loans.list(actor, drvm);
  }
}
