import {
  JobAction,
  JobOutput,
  JobReport,
  JobRow,
  JobScript,
  JobUsage,
  type Page,
  SubmitJob,
} from '@drvs/contracts';
import { Get, Param, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { requestKeyOf } from '../../platform/http/idempotency.interceptor.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { JobOutputQuery, JobQuery, JobQueueService } from './job-queue.service.js';

const Control = z.object({ action: JobAction });

@RestController('api/v1/drvms/:drvm', 'processes')
export class JobQueueController {
  constructor(private readonly jobs: JobQueueService) {}

  @Get('jobs')
  @Endpoint({
    summary: 'List the jobs of a linux DRVM, newest first',
    response: pageResponse(JobRow),
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  list(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(JobQuery) query: JobQuery,
  ): Promise<Page<JobRow>> {
    return this.jobs.list(actor, drvm, query);
  }

  @Post('jobs')
  @Endpoint({
    summary: 'Submit a job',
    description: 'As `sbatch` would in the caller’s home, with the default environment of tasks.',
    status: 201,
    response: JobRow,
    problems: ['StateConflict', 'InsufficientResources', 'ContainerUnreachable', 'NodeUnreachable'],
    idempotent: 'in-primary',
  })
  submit(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(SubmitJob) request: SubmitJob,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<JobRow> {
    const requestKey = request.requestKey ?? requestKeyOf(reply.request);
    return this.jobs.submit(actor, drvm, { ...request, requestKey }, hangUpSignal(reply));
  }

  @Get('jobs/:job')
  @Endpoint({
    summary: 'Show a job',
    description: 'Of an array: a job that has not ended, or else one that has failed.',
    response: JobRow,
    problems: ['InvalidInput', 'StateConflict', 'ContainerUnreachable'],
  })
  show(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('job') job: string,
  ): Promise<JobRow> {
    return this.jobs.show(actor, drvm, job);
  }

  @Get('jobs/:job/report')
  @Endpoint({
    summary: 'Show why a job waits, its CPU and memory over time, and a better request',
    response: JobReport,
    problems: ['InvalidInput', 'StateConflict', 'ContainerUnreachable'],
  })
  report(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('job') job: string,
  ): Promise<JobReport> {
    return this.jobs.report(actor, drvm, job);
  }

  @Get('jobs/:job/script')
  @Endpoint({
    summary: "Show a job's script as it was submitted",
    description: 'Those who may read its output may read it.',
    response: JobScript,
    problems: ['InvalidInput', 'StateConflict', 'ContainerUnreachable'],
  })
  script(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('job') job: string,
  ): Promise<JobScript> {
    return this.jobs.script(actor, drvm, job);
  }

  @Get('jobs/:job/output')
  @Endpoint({
    summary: "Show the end of a job's output",
    response: JobOutput,
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  output(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('job') job: string,
    @ParsedQuery(JobOutputQuery) query: JobOutputQuery,
  ): Promise<JobOutput> {
    return this.jobs.output(actor, drvm, job, query);
  }

  @Post('jobs/:job/control')
  @Endpoint({
    summary: 'Cancel, hold, release or requeue a job, or all of an array',
    response: JobRow,
    problems: ['StateConflict', 'ContainerUnreachable'],
    idempotent: true,
  })
  control(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('job') job: string,
    @ParsedBody(Control) { action }: z.infer<typeof Control>,
  ): Promise<JobRow> {
    return this.jobs.control(actor, drvm, job, action);
  }

  @Get('job-usage')
  @Endpoint({
    summary: "Show what each person's jobs took of a DRVM, by month",
    response: pageResponse(JobUsage),
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  async usage(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<JobUsage>> {
    return { items: await this.jobs.usage(actor, drvm), nextCursor: null };
  }
}
