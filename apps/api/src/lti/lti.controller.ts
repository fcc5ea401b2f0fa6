import { LtiLaunchView, LtiLinkView, LtiNextView, LtiPlatformView } from '@drvs/contracts';
import { Delete, Get, Param, Post, Put } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { ParsedBody } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../platform/openapi/problems.js';
import { CourseLinksService } from './course-links.service.js';
import { LaunchService } from './launch.service.js';
import { LaunchTicket, PlatformSettings } from './lti-requests.js';
import { PlatformsService } from './platforms.service.js';

const CourseLink = z.object({ link: LtiLinkView.nullable().describe('Null if the course is not linked') });
type CourseLink = z.infer<typeof CourseLink>;

@RestController('api/v1', 'lti')
export class LtiController {
  constructor(
    private readonly platforms: PlatformsService,
    private readonly links: CourseLinksService,
    private readonly launches: LaunchService,
  ) {}

  @Get('lti/platforms')
  @Endpoint({
    summary: 'List the registered Moodle and Canvas sites',
    response: listResponse(LtiPlatformView),
  })
  async list(@CurrentActor() actor: Actor): Promise<{ items: LtiPlatformView[] }> {
    return { items: await this.platforms.list(actor) };
  }

  @Put('lti/platforms/:platform')
  @Endpoint({
    summary: 'Register a Moodle or Canvas site, or change its registration',
    response: LtiPlatformView,
    problems: ['AlreadyExists', 'StateConflict'],
    idempotent: true,
  })
  register(
    @CurrentActor() actor: Actor,
    @Param('platform') name: string,
    @ParsedBody(PlatformSettings) settings: PlatformSettings,
  ): Promise<LtiPlatformView> {
    return this.platforms.register(actor, name, settings);
  }

  @Delete('lti/platforms/:platform')
  @Endpoint({
    summary: 'Remove a platform that has no linked courses',
    status: 204,
    problems: ['StateConflict'],
  })
  remove(@CurrentActor() actor: Actor, @Param('platform') name: string): Promise<void> {
    return this.platforms.remove(actor, name);
  }

  @Post('lti/waiting-launch')
  @Endpoint({ summary: 'Show the launch that waits under a ticket', response: LtiLaunchView })
  launch(@ParsedBody(LaunchTicket) { ticket }: LaunchTicket): Promise<LtiLaunchView> {
    return this.launches.show(ticket);
  }

  @Post('lti/connections')
  @Endpoint({
    summary: "Connect the caller's account to the student of a waiting launch",
    description: 'Needs a session. From then on, launches of that student sign in to the account.',
    response: LtiNextView,
    problems: ['AlreadyExists', 'StateConflict', 'OperationUnderWay', ...FROM_LEDGER],
  })
  connect(
    @CurrentActor() actor: Actor,
    @ParsedBody(LaunchTicket) { ticket }: LaunchTicket,
  ): Promise<LtiNextView> {
    return this.launches.connect(actor, ticket);
  }

  @Get('courses/:course/lti')
  @Endpoint({
    summary: "Show a course's link to Moodle or Canvas, with its unsent marks",
    response: CourseLink,
  })
  async show(@CurrentActor() actor: Actor, @Param('course') course: string): Promise<CourseLink> {
    return { link: await this.links.show(actor, course) };
  }

  @Post('courses/:course/lti')
  @Endpoint({
    summary: "Link a course to the platform's course from which a teacher has launched",
    response: LtiNextView,
    problems: ['AlreadyExists', 'StateConflict'],
  })
  link(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedBody(LaunchTicket) { ticket }: LaunchTicket,
  ): Promise<LtiNextView> {
    return this.links.link(actor, course, ticket);
  }

  @Post('courses/:course/lti/sync')
  @Endpoint({ summary: "Apply the platform's roster and send the unsent marks now", response: CourseLink })
  async sync(@CurrentActor() actor: Actor, @Param('course') course: string): Promise<CourseLink> {
    return { link: await this.links.sync(actor, course) };
  }

  @Delete('courses/:course/lti')
  @Endpoint({ summary: 'Unlink a course; its people, DRVMs and marks stay', status: 204 })
  unlink(@CurrentActor() actor: Actor, @Param('course') course: string): Promise<void> {
    return this.links.unlink(actor, course);
  }
}
