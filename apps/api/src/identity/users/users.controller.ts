import { type Page, RestrictionView, RosterView, UserView } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { CourseAccountsService, RestrictionRequest } from './course-accounts.service.js';
import { RosterImport, RosterService } from './roster.service.js';
import { NewUser, UserChange } from './user-input.js';
import { UsersService } from './users.service.js';

@RestController('api/v1/users', 'users')
export class UsersController {
  constructor(
    private readonly users: UsersService,
    private readonly rosters: RosterService,
    private readonly courseAccounts: CourseAccountsService,
  ) {}

  @Get()
  @Endpoint({ summary: 'List all users, or those of your tenant', response: pageResponse(UserView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<UserView>> {
    return this.users.list(actor, page);
  }

  @Post()
  @Endpoint({
    summary: 'Create a user',
    response: UserView,
    status: 201,
    problems: ['AlreadyExists', 'CommonPassword'],
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewUser) user: z.infer<typeof NewUser>,
  ): Promise<UserView> {
    return this.users.create(actor, user);
  }

  @Post('import')
  @Endpoint({
    summary: 'Create the users of a CSV or xlsx roster who do not exist yet; with dryRun only show them',
    response: RosterView,
    idempotent: true,
  })
  import(@CurrentActor() actor: Actor, @ParsedBody(RosterImport) roster: RosterImport): Promise<RosterView> {
    return this.rosters.import(actor, roster);
  }

  @Post('restrict-course-accounts')
  @Endpoint({
    summary: 'Restrict the accounts that courses created unrestricted; with dryRun only name them',
    response: RestrictionView,
    idempotent: true,
  })
  restrictCourseAccounts(
    @CurrentActor() actor: Actor,
    @ParsedBody(RestrictionRequest) request: RestrictionRequest,
  ): Promise<RestrictionView> {
    return this.courseAccounts.restrict(actor, request);
  }

  @Get(':user')
  @Endpoint({ summary: 'Show a user, by name or id', response: UserView })
  show(@CurrentActor() actor: Actor, @Param('user') reference: string): Promise<UserView> {
    return this.users.show(actor, reference);
  }

  @Patch(':user')
  @Endpoint({
    summary: "Change a user's role, tenant, password, profile or expiry, or disable the user",
    response: UserView,
    problems: ['AlreadyExists', 'CommonPassword'],
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('user') reference: string,
    @ParsedBody(UserChange) change: z.infer<typeof UserChange>,
    @IfMatch() generation: number | null,
  ): Promise<UserView> {
    return this.users.change(actor, reference, change, generation);
  }

  @Delete(':user')
  @Endpoint({ summary: 'Remove a user, with all sessions and tokens', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('user') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.users.remove(actor, reference, generation);
  }
}
