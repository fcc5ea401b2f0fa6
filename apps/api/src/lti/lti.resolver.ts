import { LtiLaunchView, LtiLinkView, LtiNextView, LtiPlatformView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../platform/access/actor.js';
import { ParsedArg } from '../platform/graphql/arguments.js';
import { Changer, Reader } from '../platform/graphql/current-actor.js';
import { inputType, objectType } from '../platform/graphql/derived-types.js';
import { IdArg } from '../platform/graphql/id-argument.js';
import { CourseLinksService } from './course-links.service.js';
import { LaunchService } from './launch.service.js';
import { PlatformSettings } from './lti-requests.js';
import { PlatformsService } from './platforms.service.js';

const Platform = objectType('LtiPlatform', LtiPlatformView);
const Link = objectType('LtiLink', LtiLinkView, { syncError: 'ErrorSummary', error: 'ErrorSummary' });
const Launch = objectType('LtiLaunch', LtiLaunchView);
const Next = objectType('LtiNext', LtiNextView);
const PlatformInput = inputType('LtiPlatformInput', PlatformSettings);

@Resolver()
export class LtiResolver {
  constructor(
    private readonly platforms: PlatformsService,
    private readonly links: CourseLinksService,
    private readonly launches: LaunchService,
  ) {}

  @Query(() => [Platform], { description: 'The registered Moodle and Canvas sites' })
  ltiPlatforms(@Reader() actor: Actor): Promise<LtiPlatformView[]> {
    return this.platforms.list(actor);
  }

  @Mutation(() => Platform, { description: 'Also changes the registration of that name' })
  registerLtiPlatform(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @ParsedArg('input', PlatformInput) input: PlatformSettings,
  ): Promise<LtiPlatformView> {
    return this.platforms.register(actor, name, input);
  }

  @Mutation(() => Boolean)
  async removeLtiPlatform(@Changer() actor: Actor, @Args('name') name: string): Promise<boolean> {
    await this.platforms.remove(actor, name);
    return true;
  }

  @Query(() => Launch, { description: 'The launch that waits under a ticket' })
  ltiLaunch(@Reader() _actor: Actor, @Args('ticket') ticket: string): Promise<LtiLaunchView> {
    return this.launches.show(ticket);
  }

  @Mutation(() => Next, {
    description: "From then on, launches of the ticket's student sign in to the caller's account",
  })
  connectLtiAccount(@Changer() actor: Actor, @Args('ticket') ticket: string): Promise<LtiNextView> {
    return this.launches.connect(actor, ticket);
  }

  @Query(() => Link, { nullable: true, description: "A course's link to Moodle or Canvas" })
  ltiLink(@Reader() actor: Actor, @IdArg('course') course: string): Promise<LtiLinkView | null> {
    return this.links.show(actor, course);
  }

  @Mutation(() => Next, {
    description: "Links a course to the platform's course from which a teacher has launched",
  })
  linkLtiCourse(
    @Changer() actor: Actor,
    @IdArg('course') course: string,
    @Args('ticket') ticket: string,
  ): Promise<LtiNextView> {
    return this.links.link(actor, course, ticket);
  }

  @Mutation(() => Link, {
    nullable: true,
    description: "Applies the platform's roster and sends the unsent marks now",
  })
  syncLtiCourse(@Changer() actor: Actor, @IdArg('course') course: string): Promise<LtiLinkView | null> {
    return this.links.sync(actor, course);
  }

  @Mutation(() => Boolean, { description: "The course's people, DRVMs and marks stay" })
  async unlinkLtiCourse(@Changer() actor: Actor, @IdArg('course') course: string): Promise<boolean> {
    await this.links.unlink(actor, course);
    return true;
  }
}
