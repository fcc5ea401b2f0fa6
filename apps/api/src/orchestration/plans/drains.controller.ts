import { DrainPreviewView, NodeDetailView, OperationView, RESTORE_MODES } from '@drvs/contracts';
import { Param, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { DrainPreviewService } from './drain-preview.service.js';
import { DrainsService } from './drains.service.js';
import { AllowUnprotected, DrainPreviewRequest } from './plan-request.js';

/** Without a mode the node is opened at once, and what left it stays where it is. */
const RestoreRequest = z.strictObject({ mode: z.enum(RESTORE_MODES).optional() });
type RestoreRequest = z.infer<typeof RestoreRequest>;

const DrainRequest = z.strictObject({ allowUnprotected: AllowUnprotected });

const OK = 200;
const ACCEPTED = 202;

@RestController('api/v1/nodes', 'nodes')
export class DrainsController {
  constructor(
    private readonly drains: DrainsService,
    private readonly previews: DrainPreviewService,
  ) {}

  @Post(':node/drain-preview')
  @Endpoint({
    summary: 'Show what a drain would move where, with each pause, and what would stay',
    description: 'The tasks of linux DRVMs are checked for obstacles. Nothing is paused or changed.',
    response: DrainPreviewView,
    problems: ['StateConflict'],
  })
  preview(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(DrainPreviewRequest) request: z.infer<typeof DrainPreviewRequest>,
  ): Promise<DrainPreviewView> {
    return this.previews.preview(actor, reference, request);
  }

  @Post(':node/drain')
  @Endpoint({
    summary: 'Drain a node: cordon it and move everything on it elsewhere',
    ...STARTS_OPERATION,
    problems: ['StaleGeneration'],
  })
  drain(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(DrainRequest) request: z.infer<typeof DrainRequest>,
  ): Promise<OperationView> {
    return this.drains.drain(actor, reference, false, undefined, request.allowUnprotected);
  }

  @Post(':node/retire')
  @Endpoint({
    summary: 'Drain a node, and remove it permanently once it is empty',
    ...STARTS_OPERATION,
    problems: ['StaleGeneration'],
  })
  retire(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<OperationView> {
    return this.drains.drain(actor, reference, true);
  }

  @Post(':node/restore')
  @Endpoint({
    summary: 'Uncordon a drained node; the mode moves its slices back, leaves them, or rebalances',
    response: NodeDetailView,
    otherResponses: { [ACCEPTED]: OperationView },
    idempotent: true,
    problems: ['StaleGeneration'],
  })
  async restore(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(RestoreRequest) request: RestoreRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<NodeDetailView | OperationView> {
    reply.code(request.mode === undefined ? OK : ACCEPTED);
    return request.mode === undefined
      ? this.drains.open(actor, reference)
      : this.drains.restore(actor, reference, request.mode);
  }
}
