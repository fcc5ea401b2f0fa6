import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArgs, withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupQuery, NewBackup, RestoreRequest } from './backup-requests.js';
import { BackupsService } from './backups.service.js';
import {
  Backup,
  BackupConnection,
  BackupRepository,
  BackupRepositoryInput,
  RestoreBackupInput,
  Snapshot,
} from './backups.types.js';
import { NewSnapshot, SnapshotsService } from './snapshots.service.js';

const BackupFilter = BackupQuery.pick({ drvm: true, kind: true });

/** Backups and snapshots. */
@Resolver()
export class BackupsResolver {
  constructor(
    private readonly service: BackupsService,
    private readonly repository: BackupRepositoryService,
    private readonly snapshotService: SnapshotsService,
  ) {}

  @Query(() => BackupConnection, { description: 'Newest first' })
  async backups(
    @Reader() actor: Actor,
    @Args() page: ConnectionArgs,
    @ParsedArgs(BackupFilter, { drvm: ID }) filter: z.infer<typeof BackupFilter>,
  ): Promise<Connection<Backup>> {
    return connection(await this.service.list(actor, { ...pageQuery(page), ...filter }), 'id');
  }

  @Query(() => Backup)
  backup(@Reader() actor: Actor, @IdArg('id') id: string): Promise<Backup> {
    return this.service.show(actor, id);
  }

  @Mutation(() => Operation, { description: 'The backup gets the id of the operation' })
  createBackup(
    @Changer() actor: Actor,
    @ParsedArgs(NewBackup, { drvm: ID }) request: NewBackup,
  ): Promise<Operation> {
    return this.service.create(actor, request);
  }

  @Mutation(() => Operation)
  verifyBackup(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.service.verify(actor, id);
  }

  @Mutation(() => Operation)
  restoreBackup(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('input', RestoreBackupInput) input: object = {},
  ): Promise<Operation> {
    return this.service.restore(actor, id, RestoreRequest.parse(withoutNulls(input)));
  }

  @Mutation(() => Operation)
  deleteBackup(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.service.remove(actor, id);
  }

  @Mutation(() => Operation, { description: 'Applies the retention of the setting backup.schedule' })
  pruneBackups(@Changer() actor: Actor): Promise<Operation> {
    return this.service.prune(actor);
  }

  @Query(() => BackupRepository)
  backupRepository(@Reader() actor: Actor): Promise<BackupRepository> {
    return this.repository.show(actor);
  }

  @Mutation(() => BackupRepository)
  setBackupRepository(
    @Changer() actor: Actor,
    @Args('input', { type: () => BackupRepositoryInput }) input: object,
  ): Promise<BackupRepository> {
    return this.repository.set(actor, RepositorySetting.parse(withoutNulls(input)));
  }

  @Mutation(() => BackupRepository)
  scanBackupRepository(@Changer() actor: Actor): Promise<BackupRepository> {
    return this.repository.scan(actor);
  }

  @Query(() => [Snapshot])
  snapshots(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<Snapshot[]> {
    return this.snapshotService.list(actor, drvm);
  }

  @Mutation(() => Snapshot)
  createSnapshot(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(NewSnapshot) request: z.infer<typeof NewSnapshot>,
  ): Promise<Snapshot> {
    return this.snapshotService.create(actor, drvm, request);
  }

  @Mutation(() => Snapshot)
  restoreSnapshot(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('name') name: string,
  ): Promise<Snapshot> {
    return this.snapshotService.restore(actor, drvm, name);
  }

  @Mutation(() => Boolean)
  async deleteSnapshot(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('name') name: string,
  ): Promise<boolean> {
    await this.snapshotService.remove(actor, drvm, name);
    return true;
  }
}
