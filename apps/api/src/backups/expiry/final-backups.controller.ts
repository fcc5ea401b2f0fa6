import { ExpiryNoticeView, FinalBackupView } from '@drvs/contracts';
import { Get, Param, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { FinalBackupsService } from './final-backups.service.js';

const GZIP = 'application/gzip';

@RestController('api/v1', 'backups')
export class FinalBackupsController {
  constructor(private readonly backups: FinalBackupsService) {}

  @Get('expiry-notices')
  @Endpoint({
    summary:
      "List the caller's notices of leases and classes that end, and of DRVMs that are deleted after their leases",
    response: listResponse(ExpiryNoticeView),
  })
  async notices(@CurrentActor() actor: Actor): Promise<{ items: ExpiryNoticeView[] }> {
    return { items: await this.backups.notices(actor) };
  }

  @Get('final-backups')
  @Endpoint({
    summary: 'List the backups of DRVMs that were deleted after their leases',
    description: "Only a DRVM's owner, its team, those who had files in it and the administrators see one.",
    response: listResponse(FinalBackupView),
  })
  async list(@CurrentActor() actor: Actor): Promise<{ items: FinalBackupView[] }> {
    return { items: await this.backups.list(actor) };
  }

  @Get('final-backups/:id/archive')
  @Endpoint({
    summary: 'Download the files of a deleted DRVM as a tar.gz archive',
    media: { type: GZIP },
    problems: ['BackupFailed', 'OperationUnderWay'],
  })
  async download(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const { name, stream } = await this.backups.download(actor, id);
    await reply.headers({ ...attachmentHeaders(name, GZIP), 'cache-control': 'no-store' }).send(stream);
  }
}
