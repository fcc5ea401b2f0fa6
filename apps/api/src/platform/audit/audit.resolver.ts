import { AuditArchiveView, AuditVerification, AuditView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../access/actor.js';
import { ParsedArgs } from '../graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../graphql/connections.js';
import { Changer, Reader } from '../graphql/current-actor.js';
import { jsonText, objectType } from '../graphql/derived-types.js';
import { AuditFilter, AuditService } from './audit.service.js';
import { ArchiveRequest, AuditArchive } from './audit-archive.js';

const AuditEntry = objectType('AuditEntry', AuditView.extend({ details: jsonText() }));
type AuditEntry = InstanceType<typeof AuditEntry>;

const AuditArchiveFile = objectType('AuditArchiveFile', AuditArchiveView);

const AuditVerificationObject = objectType('AuditVerification', AuditVerification, { firstBroken: ID });

const AuditConnection = connectionOf(AuditEntry);

@Resolver()
export class AuditResolver {
  constructor(
    private readonly audit: AuditService,
    private readonly archives: AuditArchive,
  ) {}

  @Mutation(() => AuditArchiveFile, {
    description: "Moves the entries before a time to a file on the API's host",
  })
  archiveAudit(@Changer() actor: Actor, @Args('before') before: string): Promise<AuditArchiveView> {
    return this.archives.create(actor, ArchiveRequest.parse({ before }));
  }

  @Query(() => AuditConnection, { name: 'audit', description: 'List audit log entries, newest first' })
  async auditList(
    @Reader() actor: Actor,
    @Args() args: ConnectionArgs,
    @ParsedArgs(AuditFilter) filter: z.infer<typeof AuditFilter>,
  ): Promise<Connection<AuditEntry>> {
    return connection(await this.audit.list(actor, { ...pageQuery(args), ...filter }), 'id', (entry) => ({
      ...entry,
      details: JSON.stringify(entry.details),
    }));
  }

  // A mutation, so that several in one request run one after another: each reads the whole log.
  @Mutation(() => AuditVerificationObject, { description: 'Recomputes the hash chain of the audit log' })
  verifyAudit(@Changer() actor: Actor): Promise<AuditVerification> {
    return this.audit.verify(actor);
  }
}
