import { BackupRepositoryView, BackupView, OperationView, type Page } from '@drvs/contracts';
import { Body, Controller, Delete, Get, HttpCode, Param, Post, Put, Query } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { BackupRepositoryService } from './backup-repository.service.js';
import { BackupQuery, NewBackup, RestoreRequest } from './backup-requests.js';
import { BackupsService } from './backups.service.js';

const problems = ['BackupFailed', 'NotFound', 'OperationUnderWay', 'StateConflict'] as const;
const OPERATION = { ...STARTS_OPERATION, problems };

@ApiTags('backups')
@Controller('api/v1/backups')
export class BackupsController {
  constructor(
    private readonly backups: BackupsService,
    private readonly repository: BackupRepositoryService,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List backups, newest first',
    query: BackupQuery,
    response: pageResponse(BackupView),
    problems: ['BackupFailed'],
  })
  list(
    @CurrentActor() actor: Actor,
    @Query(new ZodPipe(BackupQuery)) query: BackupQuery,
  ): Promise<Page<BackupView>> {
    return this.backups.list(actor, query);
  }

  @Post()
  @HttpCode(202)
  @Endpoint({
    summary: 'Back up a DRVM or the control plane',
    description: 'The backup gets the id of the operation.',
    body: NewBackup,
    ...OPERATION,
  })
  create(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(NewBackup)) request: NewBackup,
  ): Promise<OperationView> {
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
    body: RepositorySetting,
    response: BackupRepositoryView,
    problems,
    idempotent: true,
  })
  setRepository(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(RepositorySetting)) setting: RepositorySetting,
  ): Promise<BackupRepositoryView> {
    return this.repository.set(actor, setting);
  }

  @Post('repository/scan')
  @HttpCode(200)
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
  @HttpCode(202)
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
  @HttpCode(202)
  @Endpoint({ summary: 'Read a backup in full and check its hashes', ...OPERATION })
  verify(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.backups.verify(actor, id);
  }

  @Post(':id/restore')
  @HttpCode(202)
  @Endpoint({
    summary: 'Restore a DRVM',
    description:
      'In place, which ends its programs; as a new DRVM when a name, tenant or size is given, or the original is gone.',
    body: RestoreRequest,
    ...OPERATION,
    problems: [...problems, 'AlreadyExists', 'InsufficientResources', 'QuotaExceeded'],
  })
  restore(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @Body(new ZodPipe(RestoreRequest)) request: RestoreRequest,
  ): Promise<OperationView> {
    return this.backups.restore(actor, id, request);
  }

  @Delete(':id')
  @HttpCode(202)
  @Endpoint({ summary: 'Delete a backup', ...OPERATION })
  remove(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.backups.remove(actor, id);
  }
}
