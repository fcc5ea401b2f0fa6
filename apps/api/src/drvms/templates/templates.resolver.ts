import { ErrorTextsView, ImportRowView, ImportView, TemplateView } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, jsonText, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { parseJson } from '../../platform/http/valid-input.js';
import { DrvmCreationService } from '../lifecycle/drvm-creation.service.js';
import { DrvmObjects } from '../lifecycle/drvm-objects.js';
import { DrvmOperation } from '../lifecycle/drvms.types.js';
import { requestParts } from '../placement/create-drvm-input.js';
import { CreateDrvmInput } from '../placement/placement.types.js';
import { Import, NewTemplate, TemplateChange } from './template-request.js';
import { TemplatesService } from './templates.service.js';

const Template = objectType('Template', TemplateView.extend({ body: jsonText() }));
type Template = InstanceType<typeof Template>;

const ImportRow = objectType(
  'ImportRow',
  ImportRowView.extend({
    error: z.string().nullable(),
    hint: z.string().nullable(),
    texts: ErrorTextsView.optional(),
  }),
  {
    operation: ID,
  },
);
type ImportRow = InstanceType<typeof ImportRow>;

const ImportResult = objectType('ImportResult', ImportView.extend({ rows: z.array(ImportRow.schema) }));
type ImportResult = InstanceType<typeof ImportResult>;

const ImportRowInput = inputType(
  'ImportRowInput',
  CreateDrvmInput.schema
    .pick({
      name: true,
      tenant: true,
      owner: true,
      cpu: true,
      memoryMiB: true,
      diskGiB: true,
      networkMbps: true,
      lease: true,
    })
    .partial({ cpu: true, memoryMiB: true }),
);

@Resolver()
export class TemplatesResolver {
  constructor(
    private readonly templates: TemplatesService,
    private readonly creation: DrvmCreationService,
    private readonly reads: DrvmObjects,
  ) {}

  @Query(() => [Template], { name: 'templates' })
  async templateList(@Reader() actor: Actor): Promise<Template[]> {
    return (await this.templates.list(actor)).map(templateObject);
  }

  @Mutation(() => Template)
  async createTemplate(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('body', { description: 'JSON, as REST takes it' }) body: string,
    @OptionalArg('tenant', ID) tenant?: string,
    @OptionalArg('description', String) description?: string,
  ): Promise<Template> {
    const template = NewTemplate.parse({ name, tenant, description, body: parseJson(body, 'body') });
    return templateObject(await this.templates.create(actor, template));
  }

  @Mutation(() => Template)
  async changeTemplate(
    @Changer() actor: Actor,
    @IdArg('template') template: string,
    @OptionalArg('body', String, 'JSON of the fields to change; null removes one') body?: string,
    @OptionalArg('description', String) description?: string,
    @OptionalArg('generation', Int) generation?: number,
  ): Promise<Template> {
    const change = TemplateChange.parse({
      description: description,
      body: typeof body === 'string' ? parseJson(body, 'body') : undefined,
    });
    return templateObject(await this.templates.change(actor, template, change, generation ?? null));
  }

  @Mutation(() => Boolean)
  async deleteTemplate(@Changer() actor: Actor, @Args('name') name: string): Promise<boolean> {
    await this.templates.remove(actor, name, null);
    return true;
  }

  @Mutation(() => DrvmOperation, {
    description: 'A member gives only the name, owns the DRVM, and is held to the personal quota',
  })
  async createDrvmFromTemplate(
    @Changer() actor: Actor,
    @Args('template') template: string,
    @Args('name') name: string,
    @OptionalArg('owner', String) owner?: string,
    @OptionalArg('tenant', String) tenant?: string,
  ): Promise<DrvmOperation> {
    const over = withoutNulls({ name, owner, tenant });
    const { drvm, operation, warnings } =
      actor.role === 'member'
        ? await this.creation.createOwn(actor, await this.templates.ownRequestOf(actor, template, over))
        : await this.creation.create(actor, await this.templates.requestOf(actor, template, over));
    return { drvm: await this.reads.requireDrvm(actor, drvm.id), operation, warnings };
  }

  @Mutation(() => [ImportRow], {
    description:
      'Creates one DRVM per row; dryRun only plans them, each on the capacity that the others leave',
  })
  async importDrvms(
    @Changer() actor: Actor,
    @Args('template') template: string,
    @Args('rows', { type: () => [ImportRowInput] }) rows: object[],
    @Args('dryRun', { type: () => Boolean, defaultValue: false }) dryRun: boolean,
  ): Promise<ImportRow[]> {
    const lines = Import.parse({ rows: rows.map(requestParts), dryRun });
    return (await this.templates.import(actor, template, lines)).rows.map(rowObject);
  }

  @Mutation(() => ImportResult, { description: 'As importDrvms, with the rows of a CSV or xlsx file' })
  async importDrvmFile(
    @Changer() actor: Actor,
    @Args('template') template: string,
    @Args('file', { description: 'In base64' }) file: string,
    @Args('dryRun', { type: () => Boolean, defaultValue: false }) dryRun: boolean,
    @OptionalArg('timeZone', String, "Of the dates in the file. Default: the API's") timeZone?: string,
  ): Promise<ImportResult> {
    const { rows, ...notices } = await this.templates.import(
      actor,
      template,
      Import.parse({ file, dryRun, timeZone: timeZone }),
    );
    return { rows: rows.map(rowObject), ...notices };
  }
}

function rowObject({ error, ...row }: ImportRowView): ImportRow {
  return { ...row, error: error?.message ?? null, hint: error?.hint ?? null, texts: error?.texts };
}

function templateObject({ body, ...view }: TemplateView): Template {
  return { ...view, body: JSON.stringify(body) };
}
