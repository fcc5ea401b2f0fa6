import {
  CourseImportView,
  CourseInvitationsView,
  CourseMemberView,
  CourseView,
  HandOutView,
} from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { GraphqlContext } from '../identity/auth/graphql-session.js';
import type { Actor } from '../platform/access/actor.js';
import { ParsedArg, withoutNulls } from '../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../platform/graphql/connections.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { inputType, objectType } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { portalUrlOf } from '../platform/http/base-path.js';
import {
  CourseEnd,
  CourseExtension,
  CourseInvitation,
  CourseSync,
  decoded,
  NewCourse,
  NewHandOut,
} from './course-requests.js';
import { CoursesService } from './courses.service.js';
import { EnrolmentService } from './enrolment.service.js';
import { HandOutsService } from './hand-outs.service.js';

const Course = objectType('Course', CourseView);
const CourseConnection = connectionOf(Course);
const CourseMember = objectType('CourseMember', CourseMemberView);
const CourseInvitations = objectType('CourseInvitations', CourseInvitationsView, {
  items: 'CourseInvitation',
});
const CourseImport = objectType('CourseImport', CourseImportView, {
  rows: 'CourseRow',
  error: 'ErrorSummary',
});
const CourseHandOut = objectType('CourseHandOut', HandOutView, {
  deliveries: 'CourseDelivery',
  error: 'ErrorSummary',
});
const NewCourseInput = inputType('NewCourseInput', NewCourse);
const CourseSyncInput = inputType('CourseSyncInput', CourseSync);
const CourseInvitationInput = inputType('CourseInvitationInput', CourseInvitation);
const CourseExtensionInput = inputType('CourseExtensionInput', CourseExtension);
const CourseEndInput = inputType('CourseEndInput', CourseEnd);
const CourseHandOutInput = inputType('CourseHandOutInput', NewHandOut, { files: 'CourseHandOutFileInput' });

@Resolver()
export class CoursesResolver {
  constructor(
    private readonly courses: CoursesService,
    private readonly enrolment: EnrolmentService,
    private readonly handOuts: HandOutsService,
  ) {}

  @Query(() => CourseConnection, { name: 'courses' })
  async courseList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<CourseView>> {
    return connection(await this.courses.list(actor, pageQuery(args)), 'id');
  }

  @Query(() => Course)
  course(@Reader() actor: Actor, @IdArg('course') course: string): Promise<CourseView> {
    return this.courses.show(actor, course);
  }

  @Query(() => [CourseMember])
  courseMembers(@Reader() actor: Actor, @IdArg('course') course: string): Promise<CourseMemberView[]> {
    return this.courses.members(actor, course);
  }

  @Mutation(() => CourseImport, {
    description: 'For a course that exists with the same terms, this is syncCourse',
  })
  createCourse(
    @Changer() actor: Actor,
    @ParsedArg('input', NewCourseInput) input: NewCourse,
    @Context() { session }: GraphqlContext,
  ): Promise<CourseImportView> {
    return this.enrolment.create(actor, input, portalUrlOf(session.request));
  }

  @Mutation(() => CourseImport, {
    description: "Updates a course's people and teams from a roster, and deletes no file",
  })
  syncCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', CourseSyncInput) input: CourseSync,
    @Context() { session }: GraphqlContext,
  ): Promise<CourseImportView> {
    return this.enrolment.sync(actor, course, input, portalUrlOf(session.request));
  }

  @Mutation(() => CourseInvitations, { description: 'New links for people who have not accepted one' })
  inviteCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', CourseInvitationInput) input: CourseInvitation,
    @Context() { session }: GraphqlContext,
  ): Promise<CourseInvitationsView> {
    return this.courses.invite(actor, course, input, portalUrlOf(session.request));
  }

  @Mutation(() => Course)
  extendCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', CourseExtensionInput) input: CourseExtension,
  ): Promise<CourseView> {
    return this.courses.extend(actor, course, input, null);
  }

  @Mutation(() => Course, { description: 'Its DRVMs are stopped, and deleted after the keep period' })
  endCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', CourseEndInput) input: CourseEnd,
  ): Promise<CourseView> {
    return this.courses.end(actor, course, input, null);
  }

  @Mutation(() => Boolean, { description: 'Only when it has no DRVMs left' })
  async deleteCourse(@Changer() actor: Actor, @IdArg('course') course: string): Promise<boolean> {
    await this.courses.remove(actor, course, null);
    return true;
  }

  @Query(() => [CourseHandOut], { description: 'Newest first' })
  courseHandOuts(@Reader() actor: Actor, @IdArg('course') course: string): Promise<HandOutView[]> {
    return this.handOuts.list(actor, course);
  }

  @Query(() => CourseHandOut)
  courseHandOut(
    @Reader() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.handOuts.show(actor, course, handOut);
  }

  @Mutation(() => CourseHandOut, { description: 'For small files, in base64; REST takes up to 32 MiB' })
  handOutToCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @Args('input', { type: () => CourseHandOutInput }) input: object,
  ): Promise<HandOutView> {
    return this.handOuts.create(actor, course, async () => {
      const { files, ...rest } = NewHandOut.parse(withoutNulls(input));
      return { ...rest, files: decoded(files) };
    });
  }

  @Mutation(() => CourseHandOut)
  retryCourseHandOut(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.handOuts.retry(actor, course, handOut);
  }

  @Mutation(() => CourseHandOut, { description: 'Stops its delivery. Files that were delivered stay' })
  withdrawCourseHandOut(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.handOuts.withdraw(actor, course, handOut);
  }
}
