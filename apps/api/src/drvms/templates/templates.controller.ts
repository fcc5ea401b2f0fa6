import { ImportView, TemplateView } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../../platform/openapi/problems.js';
import {
  CREATION_RESPONSES,
  type CreationResponse,
  respondToCreation,
} from '../lifecycle/creation-response.js';
import { DrvmCreationService } from '../lifecycle/drvm-creation.service.js';
import { QueueService } from '../lifecycle/queue.service.js';
import { Import, NewTemplate, TemplateChange, TemplateUse } from './template-request.js';
import { TemplatesService } from './templates.service.js';

const Use = z.record(z.string(), z.unknown());

@RestController('api/v1/templates', 'templates')
export class TemplatesController {
  constructor(
    private readonly templates: TemplatesService,
    private readonly creation: DrvmCreationService,
    private readonly queue: QueueService,
  ) {}

  @Get()
  @Endpoint({ summary: 'List the templates that you may use', response: listResponse(TemplateView) })
  async list(@CurrentActor() actor: Actor): Promise<{ items: TemplateView[] }> {
    return { items: await this.templates.list(actor) };
  }

  @Post()
  @Endpoint({
    summary: 'Create a template: a request to create a DRVM, without name and tenant',
    response: TemplateView,
    status: 201,
    problems: ['AlreadyExists'],
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewTemplate) template: z.infer<typeof NewTemplate>,
  ): Promise<TemplateView> {
    return this.templates.create(actor, template);
  }

  @Get(':template')
  @Endpoint({ summary: 'Show a template, by name or id', response: TemplateView })
  show(@CurrentActor() actor: Actor, @Param('template') reference: string): Promise<TemplateView> {
    return this.templates.show(actor, reference);
  }

  @Patch(':template')
  @Endpoint({
    summary: 'Change a template; DRVMs created from it stay as they are',
    response: TemplateView,
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('template') reference: string,
    @ParsedBody(TemplateChange) change: TemplateChange,
    @IfMatch() generation: number | null,
  ): Promise<TemplateView> {
    return this.templates.change(actor, reference, change, generation);
  }

  @Delete(':template')
  @Endpoint({ summary: 'Delete a template; DRVMs created from it are kept', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('template') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.templates.remove(actor, reference, generation);
  }

  @Post(':template/drvms')
  @Endpoint({
    summary: "Create a DRVM from a template; fields in the request override the template's",
    description: 'A member gives only the name, owns the DRVM, and is held to the personal quota.',
    body: TemplateUse,
    ...CREATION_RESPONSES,
  })
  async use(
    @CurrentActor() actor: Actor,
    @Param('template') reference: string,
    @ParsedBody(Use) over: Record<string, unknown>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<CreationResponse> {
    if (actor.role === 'member') {
      const own = await this.templates.ownRequestOf(actor, reference, over);
      const creation = { plan: this.creation.planOwn.bind(this.creation) };
      const queue = { createOrWait: this.creation.createOwn.bind(this.creation) };
      return respondToCreation(actor, own, { creation, queue }, reply);
    }
    const input = await this.templates.requestOf(actor, reference, over);
    return respondToCreation(actor, input, { creation: this.creation, queue: this.queue }, reply);
  }

  @Post(':template/import')
  @Endpoint({
    summary:
      'Create one DRVM per row, of JSON or of a file, from a template; with dryRun only plan them, each on the capacity that the others leave',
    response: ImportView,
    problems: ['AlreadyExists', ...FROM_LEDGER],
    idempotent: true,
  })
  import(
    @CurrentActor() actor: Actor,
    @Param('template') reference: string,
    @ParsedBody(Import) lines: Import,
  ): Promise<ImportView> {
    return this.templates.import(actor, reference, lines);
  }
}
