import { FeedbackView, ReceiptView } from '@drvs/contracts';
import { Get, Param, Post, Put, Req, Res } from '@nestjs/common';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { BATCH_FORMAT } from '../drvms/files/batch-body.js';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { OCTET_STREAM } from '../platform/http/binary-body.js';
import { ParsedBody } from '../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../platform/openapi/endpoint.js';
import { sendArchive, ZIP } from './archive-response.js';
import { filesOf } from './course-files.controller.js';
import { decoded, Feedback } from './course-requests.js';
import { FeedbackService } from './feedback.service.js';

const FEEDBACK = 'courses/:course/assignments/:assignment/feedback/:user';
const problems = [
  'AlreadyExists',
  'StateConflict',
  'OperationUnderWay',
  'PayloadTooLarge',
  'InsufficientResources',
  'NodeUnreachable',
  'ContainerUnreachable',
] as const;

@RestController('api/v1', 'courses')
export class FeedbackController {
  constructor(private readonly feedback: FeedbackService) {}

  @Get('receipts')
  @Endpoint({
    summary: "List the caller's own submissions, with their feedback",
    response: listResponse(ReceiptView),
  })
  async receipts(@CurrentActor() actor: Actor): Promise<{ items: ReceiptView[] }> {
    return { items: await this.feedback.receipts(actor) };
  }

  @Get('receipts/:assignment/attachments')
  @Endpoint({
    summary: "Download the files that were returned to the caller's team",
    description: "`assignment` is a receipt's `assignmentId`.",
    media: { type: ZIP },
  })
  async attachments(
    @CurrentActor() actor: Actor,
    @Param('assignment') assignmentId: string,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    await sendArchive(reply, await this.feedback.attachments(actor, assignmentId));
  }

  @Put(FEEDBACK)
  @Endpoint({
    summary: 'Return a comment, a mark and files to a student or team',
    description:
      "`user` is a user name or id, or a folder; write user:NAME or folder:NAME if it is both. A student's files go to /home/feedback/ASSIGNMENT, and no linux DRVM is started for that. A team's are attached to the receipts of its authors.",
    response: FeedbackView,
    problems,
    idempotent: true,
  })
  give(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') assignment: string,
    @Param('user') user: string,
    @ParsedBody(Feedback) { files, ...written }: Feedback,
  ): Promise<FeedbackView> {
    return this.feedback.give(actor, course, assignment, user, async () => ({
      ...written,
      files: decoded(files),
    }));
  }

  @Post(`${FEEDBACK}/files`)
  @ApiConsumes(OCTET_STREAM)
  @Endpoint({
    summary: 'Return files of up to 32 MiB in all to a student or team',
    description: `${BATCH_FORMAT} Every file is inline.`,
    response: FeedbackView,
    problems,
  })
  giveFiles(
    @CurrentActor() actor: Actor,
    @Param('course') course: string,
    @Param('assignment') assignment: string,
    @Param('user') user: string,
    @Req() request: FastifyRequest,
  ): Promise<FeedbackView> {
    return this.feedback.give(actor, course, assignment, user, async () => ({
      files: await filesOf(request),
    }));
  }
}
