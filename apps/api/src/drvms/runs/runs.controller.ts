import { type Page, RunView } from '@drvs/contracts';
import { Get, Param, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { OCTET_STREAM } from '../../platform/http/binary-body.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedQuery, ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { RunNumber, RunsService } from './runs.service.js';

@RestController('api/v1/drvms/:drvm/runs', 'processes')
export class RunsController {
  constructor(private readonly runs: RunsService) {}

  @Get()
  @Endpoint({
    summary: 'List the runs of a DRVM, newest first, also while it is stopped',
    response: pageResponse(RunView),
  })
  list(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(PageQuery) query: PageQuery,
  ): Promise<Page<RunView>> {
    return this.runs.list(actor, drvm, query);
  }

  @Get(':run')
  @Endpoint({ summary: 'Show a run', response: RunView })
  show(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('run', new ZodPipe(RunNumber)) run: number,
  ): Promise<RunView> {
    return this.runs.show(actor, drvm, run);
  }

  @Get(':run/output')
  @Endpoint({
    summary: 'Download the saved output of a run',
    description: 'The last 1 MiB of standard output and standard error, interleaved.',
    media: { type: OCTET_STREAM },
  })
  async output(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('run', new ZodPipe(RunNumber)) run: number,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const { name, bytes } = await this.runs.output(actor, drvm, run);
    await reply.headers(attachmentHeaders(name, OCTET_STREAM)).send(Buffer.from(bytes));
  }
}
