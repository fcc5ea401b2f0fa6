import {
  CourseImportView,
  CourseInvitationsView,
  CourseMemberView,
  CourseView,
  type Page,
} from '@drvs/contracts';
import { Delete, Get, Param, Post, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { portalUrlOf } from '../platform/http/base-path.js';
import { IfMatch } from '../platform/http/etag.js';
import { ParsedBody, ParsedQuery } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, pageResponse, RestController } from '../platform/openapi/endpoint.js';
import {
  CourseEnd,
  CourseExtension,
  CourseInvitation,
  CourseQuery,
  CourseSync,
  NewCourse,
} from './course-requests.js';
import { CoursesService } from './courses.service.js';
import { EnrolmentService } from './enrolment.service.js';

const CONFLICTS = ['StateConflict', 'OperationUnderWay'] as const;
const IMPORT = {
  description:
    'A row that is refused does not stop the others. If the file lacks students of the course, nothing changes until `absent` is given. No file is deleted, and a repeat finishes an import that was cut off.',
  response: CourseImportView,
  problems: [...CONFLICTS, 'AlreadyExists', 'NotFound'],
  idempotent: true,
} as const;
const CHANGE = { response: CourseView, problems: CONFLICTS, idempotent: true };

@RestController('api/v1/courses', 'courses')
export class CoursesController {
  constructor(
    private readonly courses: CoursesService,
    private readonly enrolment: EnrolmentService,
  ) {}

  @Get()
  @Endpoint({ summary: 'List courses', response: pageResponse(CourseView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(CourseQuery) query: CourseQuery,
  ): Promise<Page<CourseView>> {
    return this.courses.list(actor, query);
  }

  @Post()
  @Endpoint({ summary: 'Create a course from a roster, or preview it', ...IMPORT })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewCourse) input: NewCourse,
    @Req() request: FastifyRequest,
  ): Promise<CourseImportView> {
    return this.enrolment.create(actor, input, portalUrlOf(request));
  }

  @Get(':course')
  @Endpoint({ summary: 'Show a course, by id, name or tenant~name', response: CourseView })
  show(@CurrentActor() actor: Actor, @Param('course') course: string): Promise<CourseView> {
    return this.courses.show(actor, course);
  }

  @Delete(':course')
  @Endpoint({
    summary: 'Delete a course that has no DRVMs left',
    ...CHANGE,
    status: 204,
    response: undefined,
  })
  remove(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.courses.remove(actor, course, generation);
  }

  @Get(':course/members')
  @Endpoint({ summary: 'List the people of a course', response: listResponse(CourseMemberView) })
  async members(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
  ): Promise<{ items: CourseMemberView[] }> {
    return { items: await this.courses.members(actor, course) };
  }

  @Post(':course/sync')
  @Endpoint({ summary: "Update a course's people and teams from a roster", ...IMPORT })
  sync(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(CourseSync) input: CourseSync,
    @Req() request: FastifyRequest,
  ): Promise<CourseImportView> {
    return this.enrolment.sync(actor, course, input, portalUrlOf(request));
  }

  @Post(':course/invitations')
  @Endpoint({
    summary: 'Issue new invitations to people who have not accepted one',
    response: CourseInvitationsView,
    problems: CONFLICTS,
    idempotent: true,
  })
  invite(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(CourseInvitation) input: CourseInvitation,
    @Req() request: FastifyRequest,
  ): Promise<CourseInvitationsView> {
    return this.courses.invite(actor, course, input, portalUrlOf(request));
  }

  @Post(':course/extend')
  @Endpoint({ summary: 'Extend a course and the leases of its DRVMs', ...CHANGE })
  extend(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(CourseExtension) input: CourseExtension,
    @IfMatch() generation: number | null,
  ): Promise<CourseView> {
    return this.courses.extend(actor, course, input, generation);
  }

  @Post(':course/end')
  @Endpoint({ summary: 'End a course: its DRVMs are stopped, and deleted after the keep period', ...CHANGE })
  end(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(CourseEnd) input: CourseEnd,
    @IfMatch() generation: number | null,
  ): Promise<CourseView> {
    return this.courses.end(actor, course, input, generation);
  }
}
