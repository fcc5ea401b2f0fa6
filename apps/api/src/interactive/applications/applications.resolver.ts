import { StartProgressView } from '@drvs/contracts';
import { Args, Context, Mutation, Resolver } from '@nestjs/graphql';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { portalUrlOf } from '../../platform/http/base-path.js';
import { ApplicationsService } from './applications.service.js';

const StartProgress = objectType('StartProgress', StartProgressView);

@Resolver()
export class ApplicationsResolver {
  constructor(private readonly applications: ApplicationsService) {}

  @Mutation(() => StartProgress, { description: 'Starts or resumes a DRVM, in line if there is no room' })
  wakeDrvm(@Changer() actor: Actor, @Args('drvm') drvm: string): Promise<StartProgressView> {
    return this.applications.wake(actor, drvm);
  }

  @Mutation(() => StartProgress, { description: 'A link to jupyterlab, vscode or a port' })
  openApplication(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('application') application: string,
    @Context() { session }: GraphqlContext,
  ): Promise<StartProgressView> {
    return this.applications.open(
      actor,
      session.requireAuthenticated().sessionHash,
      drvm,
      application,
      portalUrlOf(session.request),
    );
  }

  @Mutation(() => Boolean)
  async stopApplication(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('application') application: string,
  ): Promise<boolean> {
    await this.applications.stop(actor, drvm, application);
    return true;
  }
}
