import { OperationView } from '@drvs/contracts';
import { Param, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { ContinueRequest, MaintenanceRequest } from './maintenance-request.js';
import { NodeMaintenance } from './node-maintenance.service.js';

@RestController('api/v1', 'nodes')
export class MaintenanceController {
  constructor(private readonly maintenance: NodeMaintenance) {}

  @Post('maintenances')
  @Endpoint({
    summary: 'Run rolling maintenance: drain, service and restore nodes, a given number at a time',
    description:
      'With the work `wait`, the operation lists the nodes that are ready for manual work in `awaits`, and ' +
      'resumes on `operations/{id}/continue`. With `reboot`, each agent runs the command in its DRVS_REBOOT.',
    ...STARTS_OPERATION,
    problems: ['NotFound', 'StateConflict', 'OperationUnderWay'],
  })
  begin(
    @CurrentActor() actor: Actor,
    @ParsedBody(MaintenanceRequest) request: MaintenanceRequest,
  ): Promise<OperationView> {
    return this.maintenance.begin(actor, request);
  }

  @Post('operations/:id/continue')
  @Endpoint({
    summary: 'Report to a waiting operation that the work on nodes is done, or why it failed',
    ...STARTS_OPERATION,
  })
  proceed(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(ContinueRequest) request: ContinueRequest,
  ): Promise<OperationView> {
    return this.maintenance.proceed(actor, id, request);
  }
}
