import { DrvsError, HandOutView, MAX_HAND_OUT_BYTES, msg, splitContents } from '@drvs/contracts';
import { Get, Param, Post, Req, Res } from '@nestjs/common';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { BATCH_FORMAT, readBatch } from '../drvms/files/batch-body.js';
import { Path } from '../drvms/files/file-requests.js';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { OCTET_STREAM } from '../platform/http/binary-body.js';
import { ParsedQuery } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../platform/openapi/endpoint.js';
import { sendArchive, ZIP } from './archive-response.js';
import { CollectionService } from './collection.service.js';
import { type HandOutRequest, HandOutsService } from './hand-outs.service.js';

/** The files, and their list. */
const MAX_BODY_BYTES = MAX_HAND_OUT_BYTES + 1_048_576;
const Folder = z.object({ path: Path });
const HandOutQuery = Folder.extend({
  replace: z.stringbool().default(false).describe('Also replace changed files, after renaming them'),
});

@RestController('api/v1/courses/:course', 'courses')
export class CourseFilesController {
  constructor(
    private readonly service: HandOutsService,
    private readonly collection: CollectionService,
  ) {}

  @Get('hand-outs')
  @Endpoint({ summary: 'List the hand-outs of a course, newest first', response: listResponse(HandOutView) })
  async handOuts(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
  ): Promise<{ items: HandOutView[] }> {
    return { items: await this.service.list(actor, course) };
  }

  @Post('hand-outs')
  @ApiConsumes(OCTET_STREAM)
  @Endpoint({
    summary: 'Hand files out to every DRVM of a course',
    description: `${BATCH_FORMAT} Every file is inline, with 32 MiB in all. They are delivered in the background.`,
    status: 201,
    response: HandOutView,
    problems: ['StateConflict', 'OperationUnderWay', 'PayloadTooLarge'],
  })
  handOut(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedQuery(HandOutQuery) query: z.infer<typeof HandOutQuery>,
    @Req() request: FastifyRequest,
  ): Promise<HandOutView> {
    return this.service.create(actor, course, async () => ({ ...query, files: await filesOf(request) }));
  }

  @Get('hand-outs/:handOut')
  @Endpoint({ summary: 'Show a hand-out and its deliveries', response: HandOutView })
  showHandOut(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.service.show(actor, course, handOut);
  }

  @Post('hand-outs/:handOut/retry')
  @Endpoint({
    summary: 'Retry the deliveries that failed or are waiting',
    response: HandOutView,
    idempotent: true,
  })
  retry(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.service.retry(actor, course, handOut);
  }

  @Post('hand-outs/:handOut/withdraw')
  @Endpoint({
    summary: 'Withdraw a hand-out',
    description: 'It is not delivered any more, also to later joiners. Files that were delivered stay.',
    response: HandOutView,
    problems: ['OperationUnderWay'],
    idempotent: true,
  })
  withdraw(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('handOut') handOut: string,
  ): Promise<HandOutView> {
    return this.service.withdraw(actor, course, handOut);
  }

  @Get('archive')
  @Endpoint({
    summary: 'Collect a folder from every DRVM of a course',
    description:
      'A zip archive with a folder for each person or team. Its last entry, report.csv, says whose files are missing.',
    media: { type: ZIP },
  })
  async collect(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @ParsedQuery(Folder) { path }: z.infer<typeof Folder>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    await sendArchive(reply, await this.collection.collect(actor, course, path));
  }
}

/** Directories are made as their files need them. */
export async function filesOf(request: FastifyRequest): Promise<HandOutRequest['files']> {
  const { entries, body } = await readBatch(request, MAX_BODY_BYTES);
  const contents = splitContents(entries, body);
  if (contents === null)
    throw new DrvsError(
      'InvalidInput',
      msg`the inline files do not add up to the ${body.length} bytes sent`,
      {
        hint: BATCH_FORMAT,
      },
    );
  return contents.flatMap(([{ path, kind, mode }, content]) => {
    if (kind === 'directory') return [];
    if (kind !== 'file' || content === null)
      throw new DrvsError('InvalidInput', msg`${path} is not an inline file`, { hint: BATCH_FORMAT });
    return [{ path, mode, content }];
  });
}
