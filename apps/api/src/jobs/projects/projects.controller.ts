import { type Page, ProjectTerms, ProjectView } from '@drvs/contracts';
import { Delete, Get, Param, Put } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { ProjectsService } from './projects.service.js';

@RestController('api/v1/drvms/:drvm/projects', 'drvms')
export class ProjectsController {
  constructor(private readonly projects: ProjectsService) {}

  @Get()
  @Endpoint({
    summary: "List the projects of a linux DRVM's job queue, with their budgets and hours",
    response: pageResponse(ProjectView),
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<ProjectView>> {
    return { items: await this.projects.list(actor, drvm), nextCursor: null };
  }

  @Put(':project')
  @Endpoint({
    summary: 'Create a project, or replace its members and budget',
    description:
      'Once a DRVM has a project, `sbatch -A` takes only a project of the person. It needs `manage`.',
    response: ProjectView,
    problems: ['InvalidInput', 'StateConflict'],
  })
  set(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('project') project: string,
    @ParsedBody(ProjectTerms) terms: ProjectTerms,
  ): Promise<ProjectView> {
    return this.projects.set(actor, drvm, project, terms);
  }

  @Delete(':project')
  @Endpoint({
    summary: 'Remove a project',
    description: 'Its jobs go on without a budget, and usage reports keep its hours. It needs `manage`.',
    status: 204,
    problems: ['StateConflict'],
    idempotent: true,
  })
  remove(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('project') project: string,
  ): Promise<void> {
    return this.projects.remove(actor, drvm, project);
  }
}
