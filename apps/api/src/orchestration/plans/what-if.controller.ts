import { WhatIfView } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { WhatIfService } from './what-if.service.js';
import { WhatIfRequest } from './what-if-request.js';

@RestController('api/v1/what-if', 'plans')
export class WhatIfController {
  constructor(private readonly whatIf: WhatIfService) {}

  @Post()
  @Endpoint({
    summary: 'Simulate the cluster with other nodes, DRVMs or load; nothing is changed',
    response: WhatIfView,
  })
  ask(@CurrentActor() actor: Actor, @ParsedBody(WhatIfRequest) request: WhatIfRequest): Promise<WhatIfView> {
    return this.whatIf.ask(actor, request);
  }
}
