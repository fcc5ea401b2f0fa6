import type { TemplateView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { parseJson } from '../../platform/http/valid-input.js';
import { requestParts } from '../placement/create-drvm-input.js';
import { Import, NewTemplate } from './template-request.js';
import { TemplatesService } from './templates.service.js';
import { ImportRow, ImportRowInput, Template } from './templates.types.js';

@Resolver()
export class TemplatesResolver {
  constructor(private readonly templates: TemplatesService) {}

  @Query(() => [Template], { name: 'templates' })
  async templateList(@Reader() actor: Actor): Promise<Template[]> {
    return (await this.templates.list(actor)).map(templateObject);
  }

  @Mutation(() => Template)
  async createTemplate(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('body', { description: 'JSON, as REST takes it' }) body: string,
    @Args('tenant', { type: () => ID, nullable: true }) tenant?: string,
    @Args('description', { type: () => String, nullable: true }) description?: string,
  ): Promise<Template> {
    const template = NewTemplate.parse(
      withoutNulls({ name, tenant, description, body: parseJson(body, 'body') }),
    );
    return templateObject(await this.templates.create(actor, template));
  }

  @Mutation(() => Boolean)
  async deleteTemplate(@Changer() actor: Actor, @Args('name') name: string): Promise<boolean> {
    await this.templates.remove(actor, name, null);
    return true;
  }

  @Mutation(() => [ImportRow], {
    description: 'A DRVM for each row; with dryRun each is only planned, on what the others leave',
  })
  async importDrvms(
    @Changer() actor: Actor,
    @Args('template') template: string,
    @Args('rows', { type: () => [ImportRowInput] }) rows: ImportRowInput[],
    @Args('dryRun', { type: () => Boolean, defaultValue: false }) dryRun: boolean,
  ): Promise<ImportRow[]> {
    const lines = Import.parse({ rows: rows.map(requestParts), dryRun });
    const made = await this.templates.import(actor, template, lines);
    return made.map(({ error, ...row }) => ({ ...row, error: error?.message ?? null }));
  }
}

function templateObject({ body, ...view }: TemplateView): Template {
  return { ...view, body: JSON.stringify(body) };
}
