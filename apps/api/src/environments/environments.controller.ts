import {
  DrvmView,
  EnvironmentPlanView,
  EnvironmentView,
  type OperationView,
  type Page,
} from '@drvs/contracts';
import { Delete, Get, Param, Post, Put } from '@nestjs/common';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { ParsedBody, ParsedQuery } from '../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController, STARTS_OPERATION } from '../platform/openapi/endpoint.js';
import { BuildEnvironment, EnvironmentChoice, EnvironmentQuery, Software } from './environment-requests.js';
import { EnvironmentsService } from './environments.service.js';

export const BUILD_PROBLEMS = ['NodeUnreachable', 'NotFound', 'OperationUnderWay', 'StateConflict'] as const;

@RestController('api/v1', 'environments')
export class EnvironmentsController {
  constructor(private readonly environments: EnvironmentsService) {}

  @Get('environments')
  @Endpoint({
    summary: 'List software environments',
    response: pageResponse(EnvironmentView),
    problems: ['NotFound'],
  })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(EnvironmentQuery) query: EnvironmentQuery,
  ): Promise<Page<EnvironmentView>> {
    return this.environments.list(actor, query);
  }

  @Post('environments')
  @Endpoint({
    summary: 'Build a software environment from conda-forge, or with `replace` its next version',
    description:
      "The build's output is in the operation's log. Running and suspended tasks keep their version.",
    ...STARTS_OPERATION,
    problems: [...BUILD_PROBLEMS, 'AlreadyExists'],
  })
  build(
    @CurrentActor() actor: Actor,
    @ParsedBody(BuildEnvironment) request: BuildEnvironment,
  ): Promise<OperationView> {
    return this.environments.build(actor, request);
  }

  @Post('environment-plans')
  @Endpoint({
    summary: 'Show how a list of packages or an environment.yml is read',
    response: EnvironmentPlanView,
  })
  plan(@CurrentActor() actor: Actor, @ParsedBody(Software) software: Software): Promise<EnvironmentPlanView> {
    return this.environments.plan(actor, software);
  }

  @Get('environments/:environment')
  @Endpoint({ summary: 'Show a software environment', response: EnvironmentView })
  show(@CurrentActor() actor: Actor, @Param('environment') environment: string): Promise<EnvironmentView> {
    return this.environments.show(actor, environment);
  }

  @Post('environments/:environment/repair')
  @Endpoint({
    summary: 'Install the current version again in the storage pools that lack it',
    ...STARTS_OPERATION,
    problems: BUILD_PROBLEMS,
  })
  repair(@CurrentActor() actor: Actor, @Param('environment') environment: string): Promise<OperationView> {
    return this.environments.repair(actor, environment);
  }

  @Delete('environments/:environment')
  @Endpoint({
    summary: 'Delete a software environment that nothing uses, with all its versions',
    ...STARTS_OPERATION,
    problems: ['StateConflict', 'OperationUnderWay'],
  })
  remove(@CurrentActor() actor: Actor, @Param('environment') environment: string): Promise<OperationView> {
    return this.environments.remove(actor, environment);
  }

  @Put('drvms/:drvm/environment')
  @Endpoint({
    summary: 'Give a linux DRVM a software environment, or take it away',
    response: DrvmView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  assign(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(EnvironmentChoice) { environment }: EnvironmentChoice,
  ): Promise<DrvmView> {
    return this.environments.assign(actor, drvm, environment);
  }
}
