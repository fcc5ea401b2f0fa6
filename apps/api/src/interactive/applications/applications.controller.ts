import { ApplicationJob, ApplicationView, type ErrorCode, StartProgressView } from '@drvs/contracts';
import { Delete, Get, Param, Post, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { ApplicationsService } from './applications.service.js';

const START_PROBLEMS: ErrorCode[] = [
  'StateConflict',
  'QuotaExceeded',
  'InsufficientResources',
  'OperationUnderWay',
  'NodeUnreachable',
  'ContainerUnreachable',
  'StorageLost',
];

const OpenApplication = z.object({
  job: ApplicationJob.optional().describe(
    'Runs the application through the job queue. Repeat it in each request',
  ),
});

@RestController('api/v1/drvms/:drvm', 'drvms')
export class ApplicationsController {
  constructor(private readonly applications: ApplicationsService) {}

  @Post('wake')
  @Endpoint({
    summary: 'Start or resume a DRVM, in line if there is no room; repeat until it is ready',
    problems: START_PROBLEMS,
    response: StartProgressView,
  })
  wake(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<StartProgressView> {
    return this.applications.wake(actor, drvm);
  }

  @Get('applications')
  @Endpoint({
    summary: 'List the applications, with your instances',
    response: z.object({ items: z.array(ApplicationView) }),
  })
  async list(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
  ): Promise<{ items: ApplicationView[] }> {
    return { items: await this.applications.list(actor, drvm) };
  }

  @Post('applications/:application')
  @Endpoint({
    summary: 'Get a link to an application, a service or a port; repeat until it is ready',
    problems: START_PROBLEMS,
    response: StartProgressView,
  })
  open(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('application') application: string,
    @Req() request: FastifyRequest,
    @ParsedBody(OpenApplication) { job }: z.infer<typeof OpenApplication>,
  ): Promise<StartProgressView> {
    return this.applications.open(actor, request.authenticated!.sessionHash, drvm, {
      application,
      job,
      portalUrl: portalUrlOf(request),
    });
  }

  @Delete('applications/:application')
  @Endpoint({
    summary: 'Stop your instance of an application',
    problems: ['StateConflict', 'NodeUnreachable', 'ContainerUnreachable'],
    status: 204,
    idempotent: true,
  })
  stop(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('application') application: string,
  ): Promise<void> {
    return this.applications.stop(actor, drvm, application);
  }
}
