import { BackupRepositoryView, BackupView, OperationView, type Page } from '@drvs/contracts';
import { Delete, Get, Param, Post, Put } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupQuery, NewBackup, RestoreRequest } from './backup-requests.js';
import { BackupsService } from './backups.service.js';

const problems = ['BackupFailed', 'NotFound', 'OperationUnderWay', 'StateConflict'] as const;
const OPERATION = { ...STARTS_OPERATION, problems };

@RestController('api/v1/backups', 'backups')
export class BackupsController {
  constructor(
    private readonly backups: BackupsService,
    private readonly repository: BackupRepositoryService,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List backups, newest first',
    response: pageResponse(BackupView),
    problems: ['BackupFailed'],
  })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(BackupQuery) query: BackupQuery,
  ): Promise<Page<BackupView>> {
    return this.backups.list(actor, query);
  }

  @Post()
  @Endpoint({
    summary: 'Back up a DRVM or the control plane',
    description: 'The backup gets the id of the operation.',
    ...OPERATION,
  })
  create(@CurrentActor() actor: Actor, @ParsedBody(NewBackup) request: NewBackup): Promise<OperationView> {
    return this.backups.create(actor, request);
  }

  @Get('repository')
  @Endpoint({ summary: 'Show the backup repository', response: BackupRepositoryView })
  showRepository(@CurrentActor() actor: Actor): Promise<BackupRepositoryView> {
    return this.repository.show(actor);
  }

  @Put('repository')
  @Endpoint({
    summary: 'Use another repository; it is created if it does not exist',
    response: BackupRepositoryView,
    problems,
    idempotent: true,
  })
  setRepository(
    @CurrentActor() actor: Actor,
    @ParsedBody(RepositorySetting) setting: RepositorySetting,
  ): Promise<BackupRepositoryView> {
    return this.repository.set(actor, setting);
  }

  @Post('repository/scan')
  @Endpoint({
    summary: 'Reload the list of backups from the repository',
    response: BackupRepositoryView,
    problems,
    idempotent: true,
  })
  scan(@CurrentActor() actor: Actor): Promise<BackupRepositoryView> {
    return this.repository.scan(actor);
  }

  @Post('prune')
  @Endpoint({ summary: 'Apply the retention of the schedule and free unused space', ...OPERATION })
  prune(@CurrentActor() actor: Actor): Promise<OperationView> {
    return this.backups.prune(actor);
  }

  @Get(':id')
  @Endpoint({ summary: 'Show a backup', response: BackupView, problems: ['BackupFailed'] })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<BackupView> {
    return this.backups.show(actor, id);
  }

  @Post(':id/verify')
  @Endpoint({ summary: 'Read a backup in full and check its hashes', ...OPERATION })
  verify(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.backups.verify(actor, id);
  }

  @Post(':id/restore')
  @Endpoint({
    summary: 'Restore a DRVM',
    description:
      'In place, which ends its programs; as a new DRVM when a name, tenant or size is given, or the original is gone.',
    ...OPERATION,
    problems: [...problems, 'AlreadyExists', 'InsufficientResources', 'QuotaExceeded'],
  })
  restore(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(RestoreRequest) request: RestoreRequest,
  ): Promise<OperationView> {
    return this.backups.restore(actor, id, request);
  }

  @Delete(':id')
  @Endpoint({ summary: 'Delete a backup', ...OPERATION })
  remove(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.backups.remove(actor, id);
  }
}
