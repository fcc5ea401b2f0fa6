// Its types name the collection that a submission contains.
import { ParsedArg, withoutNulls } from '../platform/graphql/arguments.js';
import './courses.resolver.js';
import { AssignmentView, CourseStaffView, FeedbackView, ReceiptView, SubmissionView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../platform/access/actor.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { inputType, objectType } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { AssignmentsService } from './assignments.service.js';
import { CoursePeopleService } from './course-people.service.js';
import { AssignmentExtension, decoded, Feedback, NewAssignment, StaffChoice } from './course-requests.js';
import { FeedbackService } from './feedback.service.js';

const Staff = objectType('CourseStaff', CourseStaffView);
const Assignment = objectType('Assignment', AssignmentView);
const FeedbackObject = objectType('Feedback', FeedbackView);
const Receipt = objectType('Receipt', ReceiptView);
const FeedbackInput = inputType('FeedbackInput', Feedback);
const Submission = objectType('Submission', SubmissionView);
const AssignmentInput = inputType('AssignmentInput', NewAssignment);
const ExtensionInput = inputType('AssignmentExtensionInput', AssignmentExtension);

@Resolver()
export class TeachingResolver {
  constructor(
    private readonly people: CoursePeopleService,
    private readonly service: AssignmentsService,
    private readonly feedback: FeedbackService,
  ) {}

  @Query(() => [Receipt], { description: "The caller's own submissions with their feedback, newest first" })
  receipts(@Reader() actor: Actor): Promise<ReceiptView[]> {
    return this.feedback.receipts(actor);
  }

  @Mutation(() => FeedbackObject, {
    description: 'Returns a comment and small files; REST takes up to 32 MiB',
  })
  giveFeedback(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('assignment') name: string,
    @Args('user', { description: "A user's name, or the folder of a person or team" }) user: string,
    @Args('input', { type: () => FeedbackInput }) input: object,
  ): Promise<FeedbackView> {
    return this.feedback.give(actor, course, name, user, async () => {
      const { files, ...written } = Feedback.parse(withoutNulls(input));
      return { ...written, files: decoded(files) };
    });
  }

  @Query(() => [Staff])
  courseStaff(@Reader() actor: Actor, @IdArg('course') course: string): Promise<CourseStaffView[]> {
    return this.people.staff(actor, course);
  }

  @Mutation(() => [Staff], { description: 'The role is teacher or assistant' })
  setCourseStaff(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @Args('user') user: string,
    @Args('role') role: string,
  ): Promise<CourseStaffView[]> {
    return this.people.appoint(actor, course, user, StaffChoice.parse({ role }).role);
  }

  @Mutation(() => Boolean, { description: 'No file is deleted' })
  async removeFromCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @Args('user') user: string,
  ): Promise<boolean> {
    await this.people.remove(actor, course, user);
    return true;
  }

  @Query(() => [Assignment])
  assignments(@Reader() actor: Actor, @IdArg('course') course: string): Promise<AssignmentView[]> {
    return this.service.list(actor, course);
  }

  @Query(() => [Submission])
  submissions(
    @Reader() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('assignment') name: string,
  ): Promise<SubmissionView[]> {
    return this.service.submissions(actor, course, name);
  }

  @Mutation(() => Assignment)
  createAssignment(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', AssignmentInput) input: NewAssignment,
  ): Promise<AssignmentView> {
    return this.service.create(actor, course, input);
  }

  @Mutation(() => Assignment)
  extendAssignment(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('assignment') name: string,
    @ParsedArg('input', ExtensionInput) input: AssignmentExtension,
  ): Promise<AssignmentView> {
    return this.service.extend(actor, course, name, input);
  }

  @Mutation(() => Boolean, { description: 'With its copies' })
  async deleteAssignment(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @IdArg('assignment') name: string,
  ): Promise<boolean> {
    await this.service.remove(actor, course, name);
    return true;
  }
}
