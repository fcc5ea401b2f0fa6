import { NodeFailureView } from '@drvs/contracts';
import { Get, Param, Post, Put } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { FailureSettings, FailureSettingsInput } from './failure-settings.js';
import { FailuresService, FenceRequest } from './failures.service.js';

@RestController('api/v1', 'failures')
export class FailuresController {
  constructor(
    private readonly failures: FailuresService,
    private readonly settings: FailureSettings,
  ) {}

  @Get('failures')
  @Endpoint({
    summary: 'List unhealthy and recently recovered nodes, with the evidence',
    response: z.array(NodeFailureView),
  })
  list(@CurrentActor() actor: Actor): Promise<NodeFailureView[]> {
    return this.failures.list(actor);
  }

  @Get('failures/settings')
  @Endpoint({ summary: 'Show the failure handling mode', response: FailureSettingsInput })
  shown(@CurrentActor() actor: Actor): Promise<FailureSettingsInput> {
    return this.settings.show(actor);
  }

  @Put('failures/settings')
  @Endpoint({
    summary: 'Set how unresponsive nodes are handled: off, manual or automatic',
    response: FailureSettingsInput,
    idempotent: true,
  })
  set(
    @CurrentActor() actor: Actor,
    @ParsedBody(FailureSettingsInput) value: FailureSettingsInput,
  ): Promise<FailureSettingsInput> {
    return this.settings.set(actor, value);
  }

  @Get('nodes/:node/failure')
  @Endpoint({ summary: 'Show the failure state of a node', response: NodeFailureView })
  show(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeFailureView> {
    return this.failures.show(actor, reference);
  }

  @Post('nodes/:node/fence')
  @Endpoint({
    summary:
      'Fence an unresponsive node, or confirm that it is off, so that its slices can be rebuilt elsewhere',
    response: NodeFailureView,
    idempotent: true,
    problems: ['StateConflict', 'StaleGeneration'],
  })
  fence(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(FenceRequest) request: FenceRequest,
  ): Promise<NodeFailureView> {
    return this.failures.fence(actor, reference, request);
  }

  @Post('nodes/:node/release')
  @Endpoint({
    summary: 'Readmit a node that is held out or quarantined',
    response: NodeFailureView,
    idempotent: true,
    problems: ['StateConflict'],
  })
  release(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeFailureView> {
    return this.failures.release(actor, reference);
  }
}
