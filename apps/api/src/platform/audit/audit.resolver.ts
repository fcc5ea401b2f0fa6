import { Args, Field, ID, Int, Mutation, ObjectType, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../access/actor.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../graphql/connections.js';
import { Changer, Reader } from '../graphql/current-actor.js';
import { encodeCursor } from '../http/paging.js';
import { AuditService, type AuditVerification } from './audit.service.js';
import { ArchiveRequest, AuditArchive } from './audit-archive.js';

@ObjectType()
export class AuditEntry {
  @Field(() => ID) id!: string;
  @Field() at!: string;
  @Field({ description: 'user/NAME or token/NAME: who really did it, also while seeing as a department' })
  actor!: string;
  @Field(() => ID, { nullable: true }) tokenId!: string | null;
  @Field(() => String, { nullable: true }) tokenOwner!: string | null;
  @Field() action!: string;
  @Field() object!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field({ description: 'JSON' }) details!: string;
  @Field({ description: 'Of this entry and the one before it' }) hash!: string;
}

@ObjectType()
class AuditArchiveFile {
  @Field(() => Int) entries!: number;
  @Field(() => ID) lastId!: string;
  @Field() lastHash!: string;
  @Field() host!: string;
  @Field(() => String, { nullable: true, description: 'Null when no entry was old enough' }) file!:
    | string
    | null;
  @Field({ description: 'The file is full: repeat the mutation for the rest' }) hasMore!: boolean;
}

@ObjectType('AuditVerification')
class AuditVerificationObject implements AuditVerification {
  @Field() intact!: boolean;
  @Field(() => Int) entries!: number;
  @Field(() => String, { nullable: true }) headHash!: string | null;
  @Field(() => ID, { nullable: true }) firstBroken!: string | null;
  @Field(() => Int) archived!: number;
  @Field(() => String, { nullable: true }) archivedHash!: string | null;
}

const AuditConnection = connectionOf(AuditEntry);

/** Who did what. */
@Resolver()
export class AuditResolver {
  constructor(
    private readonly audit: AuditService,
    private readonly archives: AuditArchive,
  ) {}

  @Mutation(() => AuditArchiveFile, {
    description: "Moves the entries before a time to a file on the API's host",
  })
  archiveAudit(@Changer() actor: Actor, @Args('before') before: string): Promise<AuditArchiveFile> {
    return this.archives.create(actor, ArchiveRequest.parse({ before }));
  }

  @Query(() => AuditConnection, { name: 'audit', description: 'Who did what, the newest first' })
  async auditList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<AuditEntry>> {
    return connection(
      await this.audit.list(actor, pageQuery(args)),
      ({ id }) => encodeCursor(id),
      (entry) => ({ ...entry, details: JSON.stringify(entry.details) }),
    );
  }

  // A mutation, so that several in one request run one after another: each reads the whole log.
  @Mutation(() => AuditVerificationObject, { description: 'Recomputes the hash chain of the audit log' })
  verifyAudit(@Changer() actor: Actor): Promise<AuditVerificationObject> {
    return this.audit.verify(actor);
  }
}
