import { OperationView, PlanView } from '@drvs/contracts';
import { Param, Patch, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../../platform/openapi/problems.js';
import { ResizeService } from './resize.service.js';
import { ResizeDrvm } from './resize-request.js';

@RestController('api/v1/drvms', 'drvms')
export class ResizeController {
  constructor(private readonly resizes: ResizeService) {}

  @Patch(':drvm')
  @Endpoint({
    summary: 'Resize a DRVM or change its nodes while it runs; with dryRun only plan it',
    ...STARTS_OPERATION,
    otherResponses: { 200: PlanView },
    problems: ['StateConflict', 'OperationUnderWay', ...FROM_LEDGER],
  })
  async resize(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(ResizeDrvm) input: ResizeDrvm,
    @IfMatch() generation: number | null,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<PlanView | OperationView> {
    if (input.dryRun) {
      void reply.status(200);
      return this.resizes.plan(actor, reference, input, generation);
    }
    const operation = await this.resizes.resize(actor, reference, input, generation);
    void reply.header('location', `/api/v1/operations/${operation.id}`);
    return operation;
  }
}
