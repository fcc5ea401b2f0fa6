import { JobQueueView, type Page } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { JobOverviewService, JobQueuesQuery } from './job-overview.service.js';

@RestController('api/v1/job-queues', 'processes')
export class JobOverviewController {
  constructor(private readonly overview: JobOverviewService) {}

  @Get()
  @Endpoint({
    summary: 'List the DRVMs whose jobs run or wait, with those jobs',
    description: 'A page has at most 25 DRVMs, each with its newest 20 jobs that match.',
    response: pageResponse(JobQueueView),
  })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(JobQueuesQuery) query: JobQueuesQuery,
  ): Promise<Page<JobQueueView>> {
    return this.overview.list(actor, query);
  }
}
