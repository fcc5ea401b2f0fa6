import { AuditArchiveView, AuditVerification, AuditView, type Page } from '@drvs/contracts';
import { Get, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../access/actor.js';
import { CurrentActor } from '../access/current-actor.js';
import { ParsedBody, ParsedQuery } from '../http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../openapi/endpoint.js';
import { AuditQuery, AuditService } from './audit.service.js';
import { ArchiveRequest, AuditArchive } from './audit-archive.js';

@RestController('api/v1/audit', 'audit')
export class AuditController {
  constructor(
    private readonly audit: AuditService,
    private readonly archives: AuditArchive,
  ) {}

  @Get()
  @Endpoint({ summary: 'List audit log entries, newest first', response: pageResponse(AuditView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(AuditQuery) query: AuditQuery): Promise<Page<AuditView>> {
    return this.audit.list(actor, query);
  }

  @Post('archives')
  @Endpoint({
    summary: "Move the entries before a time to a file on the API's host; repeat while hasMore",
    response: AuditArchiveView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  archive(
    @CurrentActor() actor: Actor,
    @ParsedBody(ArchiveRequest) request: z.infer<typeof ArchiveRequest>,
  ): Promise<AuditArchiveView> {
    return this.archives.create(actor, request);
  }

  @Get('verify')
  @Endpoint({ summary: 'Verify the hash chain of the audit log', response: AuditVerification })
  verify(@CurrentActor() actor: Actor): Promise<AuditVerification> {
    return this.audit.verify(actor);
  }
}
