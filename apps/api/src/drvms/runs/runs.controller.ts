import { Readable } from 'node:stream';
import { type Page, RunView } from '@drvs/contracts';
import { Delete, Get, Param, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { OCTET_STREAM } from '../../platform/http/binary-body.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedQuery, ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { THROUGH_CONTAINER } from '../../platform/openapi/problems.js';
import { RunNumber, RunsService } from './runs.service.js';

const OutputQuery = z.object({
  all: z
    .stringbool()
    .default(false)
    .describe('Include what lost runs have printed, and a later run has replaced'),
});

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
    description:
      'Standard output and standard error, interleaved: all of a detached run in a linux or vm DRVM, and the last 1 MiB of any other.',
    media: { type: OCTET_STREAM },
  })
  async output(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('run', new ZodPipe(RunNumber)) run: number,
    @ParsedQuery(OutputQuery) query: z.infer<typeof OutputQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const { name, pieces } = await this.runs.output(actor, drvm, run, query);
    await reply
      .headers(attachmentHeaders(name, OCTET_STREAM))
      .send(Readable.from(pieces, { objectMode: false, highWaterMark: 1 }));
  }

  @Delete(':run/output')
  @Endpoint({
    summary: 'Delete the saved output of a run, to free disk space',
    status: 204,
    problems: THROUGH_CONTAINER,
  })
  deleteOutput(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('run', new ZodPipe(RunNumber)) run: number,
  ): Promise<void> {
    return this.runs.deleteOutput(actor, drvm, run);
  }
}
