import { CourseEnvironmentView, CourseQuotaView } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Software } from '../environments/environment-requests.js';
import { SoftwareInput } from '../environments/environments.resolver.js';
import { Operation } from '../operations/operations.types.js';
import type { Actor } from '../platform/access/actor.js';
import { OptionalArg, ParsedArg } from '../platform/graphql/arguments.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { objectType } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { CourseEnvironmentService } from './course-environment.service.js';
import { CourseQuotasService } from './course-quotas.service.js';
import { CourseQuota } from './course-requests.js';

const CourseEnvironment = objectType('CourseEnvironment', CourseEnvironmentView, { operation: ID });
const Quota = objectType('CourseQuota', CourseQuotaView);

@Resolver()
export class CourseSetupResolver {
  constructor(
    private readonly environments: CourseEnvironmentService,
    private readonly quotas: CourseQuotasService,
  ) {}

  @Query(() => CourseEnvironment)
  courseEnvironment(@Reader() actor: Actor, @IdArg('course') course: string): Promise<CourseEnvironmentView> {
    return this.environments.show(actor, course);
  }

  @Mutation(() => Operation, { description: 'All DRVMs of the course get it when the build has succeeded' })
  buildCourseEnvironment(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @ParsedArg('input', SoftwareInput) input: Software,
  ): Promise<Operation> {
    return this.environments.build(actor, course, input);
  }

  @Query(() => [Quota], {
    description: 'The members who may create courses; a member sees only their own quota',
  })
  courseQuotas(@Reader() actor: Actor): Promise<CourseQuotaView[]> {
    return this.quotas.list(actor);
  }

  @Mutation(() => [Quota], {
    description: 'Without a number of DRVMs, the member can no longer create courses',
  })
  setCourseQuota(
    @Changer() actor: Actor,
    @Args('user') user: string,
    @OptionalArg('drvms', Int) drvms?: number,
  ): Promise<CourseQuotaView[]> {
    return this.quotas.set(actor, user, drvms === undefined ? null : CourseQuota.parse({ drvms }).drvms);
  }
}
