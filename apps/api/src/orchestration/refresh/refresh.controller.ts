import type { OperationView } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { RefreshRequest, RefreshService } from './refresh.service.js';

@RestController('api/v1/node-refreshes', 'nodes')
export class RefreshController {
  constructor(private readonly refreshes: RefreshService) {}

  @Post()
  @Endpoint({
    summary: 'Update the runc, CRIU and QEMU that nodes have fetched, and the default guest image',
    description: 'Running and suspended tasks and guests are not affected.',
    problems: ['NotFound'],
    ...STARTS_OPERATION,
  })
  start(
    @CurrentActor() actor: Actor,
    @ParsedBody(RefreshRequest) request: RefreshRequest,
  ): Promise<OperationView> {
    return this.refreshes.start(actor, request);
  }
}
