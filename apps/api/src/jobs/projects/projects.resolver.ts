import { ProjectTerms, ProjectView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { BASE_ARGUMENT } from '../../platform/graphql/merge-edits.js';
import { ProjectsService } from './projects.service.js';

const Project = objectType('Project', ProjectView);
const ProjectInput = inputType('ProjectInput', ProjectTerms);

@Resolver()
export class ProjectsResolver {
  constructor(private readonly service: ProjectsService) {}

  @Query(() => [Project], { description: "The projects of a linux DRVM's job queue" })
  projects(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<ProjectView[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => Project, { description: 'Creates a project, or replaces its members and budget' })
  setProject(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('project') project: string,
    @ParsedArg('input', ProjectInput) input: ProjectTerms,
    @Args('base', { type: () => ProjectInput, ...BASE_ARGUMENT }) base?: object | null,
    @Args('isNew', { type: () => Boolean, defaultValue: false, description: 'Refuse a name that is in use' })
    isNew?: boolean,
  ): Promise<ProjectView> {
    return this.service.set(actor, drvm, project, input, {
      base: base ? ProjectTerms.parse(withoutNulls(base)) : undefined,
      isNew,
    });
  }

  @Mutation(() => Boolean, { description: 'Its jobs go on without a budget' })
  async removeProject(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('project') project: string,
  ): Promise<boolean> {
    await this.service.remove(actor, drvm, project);
    return true;
  }
}
