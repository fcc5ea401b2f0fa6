import { JobLoanUsage } from '@drvs/contracts';
import { Get, Param } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { JobLoansService } from './job-loans.service.js';

@RestController('api/v1/drvms/:drvm/job-loans', 'drvms')
export class JobLoansController {
  constructor(private readonly loans: JobLoansService) {}

  @Get()
  @Endpoint({
    summary: 'List what a linux DRVM lent to preemptible jobs and borrowed for its own, by month',
    response: listResponse(JobLoanUsage),
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<{ items: JobLoanUsage[] }> {
    return { items: await this.loans.list(actor, drvm) };
  }
}
