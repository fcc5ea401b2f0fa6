import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg } from '../../platform/graphql/arguments.js';
import { type Connection, connection } from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupQuery, NewBackup, RestoreRequest } from './backup-requests.js';
import { BackupsService } from './backups.service.js';
import {
  Backup,
  BackupArgs,
  BackupConnection,
  BackupRepository,
  BackupRepositoryInput,
  NewBackupArgs,
  RestoreBackupInput,
  Snapshot,
} from './backups.types.js';
import { NewSnapshot, SnapshotsService } from './snapshots.service.js';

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
    @Args() { first, after, drvm, kind }: BackupArgs,
  ): Promise<Connection<Backup>> {
    const query = BackupQuery.parse(withoutNulls({ limit: first, cursor: after, drvm, kind }));
    return connection(await this.service.list(actor, query), 'id');
  }

  @Query(() => Backup)
  backup(@Reader() actor: Actor, @IdArg('id') id: string): Promise<Backup> {
    return this.service.show(actor, id);
  }

  @Mutation(() => Operation, { description: 'The backup gets the id of the operation' })
  async createBackup(@Changer() actor: Actor, @Args() request: NewBackupArgs): Promise<Operation> {
    return operationObject(await this.service.create(actor, NewBackup.parse(withoutNulls(request))));
  }

  @Mutation(() => Operation)
  async verifyBackup(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return operationObject(await this.service.verify(actor, id));
  }

  @Mutation(() => Operation)
  async restoreBackup(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('input', RestoreBackupInput) input?: RestoreBackupInput,
  ): Promise<Operation> {
    return operationObject(
      await this.service.restore(actor, id, RestoreRequest.parse(withoutNulls(input ?? {}))),
    );
  }

  @Mutation(() => Operation)
  async deleteBackup(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return operationObject(await this.service.remove(actor, id));
  }

  @Mutation(() => Operation, { description: 'Applies the retention of the setting backup.schedule' })
  async pruneBackups(@Changer() actor: Actor): Promise<Operation> {
    return operationObject(await this.service.prune(actor));
  }

  @Query(() => BackupRepository)
  backupRepository(@Reader() actor: Actor): Promise<BackupRepository> {
    return this.repository.show(actor);
  }

  @Mutation(() => BackupRepository)
  setBackupRepository(
    @Changer() actor: Actor,
    @Args('input', { type: () => BackupRepositoryInput }) input: BackupRepositoryInput,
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
    @OptionalArg('name', String) name?: string,
  ): Promise<Snapshot> {
    return this.snapshotService.create(actor, drvm, NewSnapshot.parse(withoutNulls({ name })));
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
