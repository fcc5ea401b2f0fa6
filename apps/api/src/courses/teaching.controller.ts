import { AssignmentView, CourseStaffView, SubmissionView } from '@drvs/contracts';
import { Delete, Get, Param, Post, Put, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { ParsedBody } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../platform/openapi/endpoint.js';
import { sendArchive, ZIP } from './archive-response.js';
import { AssignmentsService } from './assignments.service.js';
import { CoursePeopleService } from './course-people.service.js';
import { AssignmentExtension, NewAssignment, StaffChoice } from './course-requests.js';

@RestController('api/v1/courses/:course', 'courses')
export class TeachingController {
  constructor(
    private readonly people: CoursePeopleService,
    private readonly assignments: AssignmentsService,
  ) {}

  @Get('staff')
  @Endpoint({
    summary: 'List the teachers and assistants of a course',
    response: listResponse(CourseStaffView),
  })
  async staff(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
  ): Promise<{ items: CourseStaffView[] }> {
    return { items: await this.people.staff(actor, course) };
  }

  @Put('staff/:user')
  @Endpoint({
    summary: 'Make a user of the department a teacher or an assistant',
    problems: ['StateConflict', 'OperationUnderWay'],
    response: listResponse(CourseStaffView),
    idempotent: true,
  })
  async appoint(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('user') user: string,
    @ParsedBody(StaffChoice) { role }: z.infer<typeof StaffChoice>,
  ): Promise<{ items: CourseStaffView[] }> {
    return { items: await this.people.appoint(actor, course, user, role) };
  }

  @Delete('members/:user')
  @Endpoint({
    summary: 'Remove a student, a teacher or an assistant from a course; no file is deleted',
    problems: ['StateConflict', 'OperationUnderWay'],
    status: 204,
    idempotent: true,
  })
  removePerson(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('user') user: string,
  ): Promise<void> {
    return this.people.remove(actor, course, user);
  }

  @Get('assignments')
  @Endpoint({ summary: 'List the assignments of a course', response: listResponse(AssignmentView) })
  async list(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
  ): Promise<{ items: AssignmentView[] }> {
    return { items: await this.assignments.list(actor, course) };
  }

  @Post('assignments')
  @Endpoint({
    summary: 'Create an assignment, whose folder is copied at the deadline',
    problems: ['StateConflict', 'AlreadyExists'],
    response: AssignmentView,
    status: 201,
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(NewAssignment) body: NewAssignment,
  ): Promise<AssignmentView> {
    return this.assignments.create(actor, course, body);
  }

  @Put('assignments/:assignment/deadline')
  @Endpoint({
    summary: 'Move the deadline of an assignment, for all or for one person',
    response: AssignmentView,
    idempotent: true,
  })
  extend(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') name: string,
    @ParsedBody(AssignmentExtension) body: AssignmentExtension,
  ): Promise<AssignmentView> {
    return this.assignments.extend(actor, course, name, body);
  }

  @Delete('assignments/:assignment')
  @Endpoint({ summary: 'Delete an assignment with its copies', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') name: string,
  ): Promise<void> {
    return this.assignments.remove(actor, course, name);
  }

  @Get('assignments/:assignment/submissions')
  @Endpoint({ summary: "List each person's deadline and copy", response: listResponse(SubmissionView) })
  async submissions(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') name: string,
  ): Promise<{ items: SubmissionView[] }> {
    return { items: await this.assignments.submissions(actor, course, name) };
  }

  @Get('assignments/:assignment/archive')
  @Endpoint({ summary: 'Download the copies of an assignment, with report.csv', media: { type: ZIP } })
  async archive(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') name: string,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    await sendArchive(reply, await this.assignments.archive(actor, course, name));
  }
}
