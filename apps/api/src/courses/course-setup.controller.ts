import { CourseEnvironmentView, CourseQuotaView, type OperationView } from '@drvs/contracts';
import { Delete, Get, Param, Post, Put } from '@nestjs/common';
import { Software } from '../environments/environment-requests.js';
import { BUILD_PROBLEMS } from '../environments/environments.controller.js';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { ParsedBody } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController, STARTS_OPERATION } from '../platform/openapi/endpoint.js';
import { CourseEnvironmentService } from './course-environment.service.js';
import { CourseQuotasService } from './course-quotas.service.js';
import { CourseQuota } from './course-requests.js';

const Quotas = listResponse(CourseQuotaView);

@RestController('api/v1', 'courses')
export class CourseSetupController {
  constructor(
    private readonly environments: CourseEnvironmentService,
    private readonly courseQuotas: CourseQuotasService,
  ) {}

  @Get('courses/:course/environment')
  @Endpoint({
    summary: "Show a course's software environment, and its latest build",
    response: CourseEnvironmentView,
  })
  environment(@CurrentActor() actor: Actor, @Param('course') course: string): Promise<CourseEnvironmentView> {
    return this.environments.show(actor, course);
  }

  @Post('courses/:course/environment')
  @Endpoint({
    summary: "Build a course's software environment, or its next version",
    description: 'All DRVMs of the course get it when the build has succeeded.',
    ...STARTS_OPERATION,
    problems: BUILD_PROBLEMS,
  })
  buildEnvironment(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(Software) software: Software,
  ): Promise<OperationView> {
    return this.environments.build(actor, course, software);
  }

  @Get('course-quotas')
  @Endpoint({
    summary: 'List the members who may create courses; a member sees only their own quota',
    response: Quotas,
  })
  async quotas(@CurrentActor() actor: Actor): Promise<{ items: CourseQuotaView[] }> {
    return { items: await this.courseQuotas.list(actor) };
  }

  @Put('course-quotas/:user')
  @Endpoint({
    summary: "Let a member create courses from the tenant's templates, within a quota",
    response: Quotas,
    problems: ['StateConflict'],
    idempotent: true,
  })
  async setQuota(
    @CurrentActor() actor: Actor,
    @Param('user') user: string,
    @ParsedBody(CourseQuota) { drvms }: CourseQuota,
  ): Promise<{ items: CourseQuotaView[] }> {
    return { items: await this.courseQuotas.set(actor, user, drvms) };
  }

  @Delete('course-quotas/:user')
  @Endpoint({
    summary: 'Stop a member from creating and administering courses; they remain a teacher of theirs',
    response: Quotas,
    problems: ['StateConflict'],
    idempotent: true,
  })
  async removeQuota(
    @CurrentActor() actor: Actor,
    @Param('user') user: string,
  ): Promise<{ items: CourseQuotaView[] }> {
    return { items: await this.courseQuotas.set(actor, user, null) };
  }
}
