import { ApplicationJob, ApplicationView, StartProgressView } from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import { ApplicationsService } from './applications.service.js';

const StartProgress = objectType('StartProgress', StartProgressView);
const Application = objectType('Application', ApplicationView);
const ApplicationJobInput = inputType('ApplicationJobInput', ApplicationJob);

@Resolver()
export class ApplicationsResolver {
  constructor(private readonly service: ApplicationsService) {}

  @Query(() => [Application], { description: "The applications, with the caller's instances in a DRVM" })
  applications(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<ApplicationView[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => StartProgress, { description: 'Starts or resumes a DRVM, in line if there is no room' })
  wakeDrvm(@Changer() actor: Actor, @Args('drvm') drvm: string): Promise<StartProgressView> {
    return this.service.wake(actor, drvm);
  }

  @Mutation(() => StartProgress, { description: 'A link to an application or a port' })
  openApplication(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('application') application: string,
    @Context() { session }: GraphqlContext,
    @OptionalArg('job', ApplicationJobInput) job?: object,
  ): Promise<StartProgressView> {
    return this.service.open(actor, session.requireAuthenticated().sessionHash, drvm, {
      application,
      job: job ? ApplicationJob.parse(withoutNulls(job)) : undefined,
      portalUrl: portalUrlOf(session.request),
    });
  }

  @Mutation(() => Boolean)
  async stopApplication(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('application') application: string,
  ): Promise<boolean> {
    await this.service.stop(actor, drvm, application);
    return true;
  }
}
