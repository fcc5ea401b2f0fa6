import { type Page, SnapshotView } from '@drvs/contracts';
import { Delete, Get, Param, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { THROUGH_CONTAINER } from '../../platform/openapi/problems.js';
import { NewSnapshot, SnapshotsService } from './snapshots.service.js';

const CHANGE = {
  problems: [...THROUGH_CONTAINER, 'AlreadyExists', 'InsufficientResources'],
  idempotent: true,
} as const;

@RestController('api/v1/drvms/:drvm/snapshots', 'backups')
export class SnapshotsController {
  constructor(private readonly snapshots: SnapshotsService) {}

  @Get()
  @Endpoint({
    summary: 'List the snapshots of a DRVM',
    response: pageResponse(SnapshotView),
    problems: THROUGH_CONTAINER,
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<SnapshotView>> {
    return { items: await this.snapshots.list(actor, drvm), nextCursor: null };
  }

  @Post()
  @Endpoint({ summary: 'Take a snapshot', response: SnapshotView, status: 201, ...CHANGE })
  create(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(NewSnapshot) request: NewSnapshot,
  ): Promise<SnapshotView> {
    return this.snapshots.create(actor, drvm, request);
  }

  @Post(':name/restore')
  @Endpoint({
    summary: 'Roll all files back to a snapshot; programs keep running',
    response: SnapshotView,
    ...CHANGE,
  })
  restore(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('name') name: string,
  ): Promise<SnapshotView> {
    return this.snapshots.restore(actor, drvm, name);
  }

  @Delete(':name')
  @Endpoint({ summary: 'Delete a snapshot', status: 204, ...CHANGE })
  remove(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('name') name: string,
  ): Promise<void> {
    return this.snapshots.remove(actor, drvm, name);
  }
}
